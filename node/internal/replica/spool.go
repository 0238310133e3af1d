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
				r.logger.Info("writing the outbox to disk works again", "failures", failures)
			}
			if err == nil {
				break
			}
			if failures%spoolFailuresLogged == 0 {
				r.logger.Error("the outbox cannot be written to disk, so it takes more memory than postgres.outbox_memory_bytes", "err", err, "failures", failures+1)
			}
			wait.Pause(ctx, spoolRetry)
		}
	}
}
