package replica

import (
	"time"

	"headcount/internal/wait"
)

const (
	spoolRetry          = time.Second
	spoolFailuresLogged = 60 // every so many failures in a row are logged
)

// spoolOutbox moves the outbox to disk when it exceeds its memory, until the replica stops. While the disk
// fails, memory keeps everything; a leader refuses writes once that is too much (floodFactor).
func (r *Replica) spoolOutbox() {
	ctx := r.ctx
	for {
		select {
		case <-r.Machine.OutboxCrowded():
		case <-ctx.Done():
			return
		}
		for failures := 0; ctx.Err() == nil; failures++ {
			err := r.Machine.SpoolOutbox()
			if err == nil && failures > 0 {
				r.logger.Info("the disk takes the outbox again", "failures", failures)
			}
			if err == nil {
				break
			}
			if failures%spoolFailuresLogged == 0 {
				r.logger.Error("memory keeps more of the outbox than it should", "err", err, "failures", failures+1)
			}
			wait.Pause(ctx, spoolRetry)
		}
	}
}
