package drive

import (
	"context"
	"sync"
	"time"
)

// AttemptTimeout is how long the senders of [Attempts] are to wait for a reply.
const AttemptTimeout = writerTimeout

// Attempt is a write that was sent once.
type Attempt struct {
	Due    time.Time
	Took   time.Duration // from when it was due
	Failed bool
}

// Attempts writes at a fixed rate while a function runs, and returns what came of each write. No write is repeated,
// and there are so many senders that none waits for another, as long as they keep to [AttemptTimeout].
func Attempts(ctx context.Context, open Opener, rate float64, while func() error) ([]Attempt, error) {
	var log attemptLog
	service := &Service{Open: func(ctx context.Context, number int, w Workload) (Sender, error) {
		sender, err := open(ctx, number, w)
		return attempter{sender, &log}, err
	}}
	senders := 1 + int(1.25*rate*AttemptTimeout.Seconds())
	workers, err := OpenWorkers(ctx, service, Workload{Segments: 1, Users: UsersMax, inOrder: true}, senders, UntilStopped)
	if err != nil {
		return nil, err
	}
	defer workers.Close()
	pace := NewPace(rate, UntilStopped)
	var running sync.WaitGroup
	running.Go(func() { workers.Run(ctx, pace) })
	err = while()
	pace.Stop()
	running.Wait()
	return log.attempts, err
}

type attemptLog struct {
	mu       sync.Mutex
	attempts []Attempt
}

// attempter notes what comes of a sender's writes, and never pauses.
type attempter struct {
	Sender
	log *attemptLog
}

func (a attempter) Send(batch []Membership, due time.Time, t *Tally) (pause time.Duration) {
	before := t.acknowledged
	a.Sender.Send(batch, due, t)
	attempt := Attempt{Due: due, Took: time.Since(due), Failed: t.acknowledged == before}
	a.log.mu.Lock()
	defer a.log.mu.Unlock()
	a.log.attempts = append(a.log.attempts, attempt)
	return 0
}
