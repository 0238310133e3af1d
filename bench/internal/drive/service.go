package drive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"headcount/bench/local"
	"headcount/tools/dial"
)

const (
	StartTimeout   = 2 * time.Minute       // Redis may have an RDB file to load
	firstWriteWait = 50 * time.Millisecond // between two attempts
	attemptsMax    = 10                    // of a request that is repeated
)

// Service takes memberships: a cluster, a peer of Headcount's, or handlers that do nothing.
type Service struct {
	Pids     []int  // of its processes, where they are known; those that they started belong to it too
	Postgres string // URL of the PostgreSQL that it copies users to, where it is known
	As       dial.Credentials

	// Open makes a sender; number tells the senders apart. Nothing that it sends outlasts ctx,
	// which has a deadline, for long.
	Open func(ctx context.Context, number int, w Workload) (Sender, error)
	Stop func() error
}

// Sender sends one request at a time. One goroutine uses it.
type Sender interface {
	// Send writes memberships, and counts what comes of them. The request was due at an instant;
	// the next one is to wait for the pause.
	Send(batch []Membership, due time.Time, t *Tally) (pause time.Duration)
	Close()
}

// StartCluster starts a cluster, and returns the addresses of its nodes too.
func StartCluster(ctx context.Context, nodes local.Options) (*Service, []string, error) {
	started, err := local.Start(ctx, nodes)
	if err != nil {
		return nil, nil, err
	}
	addresses := started.Addresses()
	return &Service{As: started.As, Pids: started.Pids(), Postgres: started.PostgresURL(), Open: OpenHTTP(addresses), Stop: started.Stop}, addresses, nil
}

// StartPrograms starts a service of one process for each command line, and returns when each has
// acknowledged a write.
func StartPrograms(ctx context.Context, open Opener, commands ...[]string) (*Service, error) {
	logs, err := os.MkdirTemp("", "bench-logs-")
	if err != nil {
		return nil, err
	}
	var running []*local.Process
	s := &Service{Open: open, Stop: func() error { return errors.Join(local.Stop(running...), os.RemoveAll(logs)) }}
	for i, words := range commands {
		log := filepath.Join(logs, strconv.Itoa(i))
		p, err := local.StartProcess(log, exec.Command(words[0], words[1:]...))
		if err != nil {
			return nil, errors.Join(err, s.Stop())
		}
		running, s.Pids = append(running, p), append(s.Pids, p.Pid())
	}
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	for {
		err := s.try(ctx, len(commands))
		if err == nil {
			return s, nil
		}
		for _, p := range running {
			if ended := p.Failed(); ended != nil {
				return nil, errors.Join(ended, s.Stop())
			}
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("nothing was acknowledged within %s: %w", StartTimeout, err), s.Stop())
		case <-time.After(firstWriteWait):
		}
	}
}

// try sends a write to each of the processes.
func (s *Service) try(ctx context.Context, processes int) error {
	w := Workload{Segments: 1, Users: 1}
	for i := range processes {
		sender, err := s.Open(ctx, i, w)
		if err != nil {
			return err
		}
		t := NewTally()
		sender.Send([]Membership{{}}, time.Now(), t)
		sender.Close()
		for _, trouble := range t.trouble {
			return errors.New(trouble.Example)
		}
	}
	return nil
}

// Repeating opens senders that send a request again until it is acknowledged, up to attemptsMax times in all.
func Repeating(open Opener) Opener {
	return func(ctx context.Context, number int, w Workload) (Sender, error) {
		once, err := open(ctx, number, w)
		return repeater{once, ctx}, err
	}
}

type repeater struct {
	Sender
	ctx context.Context
}

func (r repeater) Send(batch []Membership, due time.Time, t *Tally) (pause time.Duration) {
	before := t.acknowledged
	for range attemptsMax {
		if pause = r.Sender.Send(batch, due, t); pause == 0 {
			break
		}
		t.acknowledged = before // what was acknowledged of a part will be again
		if Sleep(r.ctx, pause) != nil {
			break
		}
	}
	return pause
}
