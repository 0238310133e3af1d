package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"headcount/bench/local"
	"headcount/client"
	"headcount/tools"
)

const (
	startTimeout   = 2 * time.Minute       // Redis may have an RDB file to load
	firstWriteWait = 50 * time.Millisecond // between two attempts
)

// service takes memberships: a cluster, a peer of Headcount's, or handlers that do nothing.
type service struct {
	pids     []int  // of its processes, where they are known; those that they started belong to it too
	postgres string // URL of the PostgreSQL that it copies users to, where it is known
	as       tools.Credentials

	// open makes a sender; number tells the senders apart. Nothing that it sends outlasts ctx,
	// which has a deadline, for long.
	open func(ctx context.Context, number int, w workload) (sender, error)
	stop func() error
}

// sender sends one request at a time. One goroutine uses it.
type sender interface {
	// send writes memberships, and counts what comes of them. The request was due at an instant;
	// the next one is to wait for the pause.
	send(batch []membership, due time.Time, t *tally) (pause time.Duration)
	close()
}

// start returns the cluster at the URLs, or starts one.
func (c *clusterOptions) start(ctx context.Context) (s *service, addresses []string, err error) {
	if len(c.addresses) > 0 {
		return &service{as: tools.EnvironmentCredentials(), open: openHTTP(c.addresses), stop: func() error { return nil }}, c.addresses, nil
	}
	started, err := local.Start(ctx, c.nodes)
	if err != nil {
		return nil, nil, err
	}
	addresses = started.Addresses()
	return &service{as: started.As, pids: started.Pids(), postgres: started.PostgresURL(), open: openHTTP(addresses), stop: started.Stop}, addresses, nil
}

// tidy removes the segments of a workload from a cluster that stays, also after an interruption. The
// measurement holds whether that works or not.
func (c *clusterOptions) tidy(ctx context.Context, w workload, errs io.Writer) {
	if c.urls == "" || c.keep {
		return
	}
	headcount, err := tools.EnvironmentCredentials().Dial(c.urls, client.Options{RetriesMax: 3})
	if err == nil {
		defer headcount.Close()
	}
	for segment := 0; err == nil && segment < w.segments; segment++ {
		_, err = headcount.Empty(context.WithoutCancel(ctx), fmt.Sprintf("%ss%d", w.prefix, segment))
	}
	if err != nil {
		fmt.Fprintf(errs, "segments whose titles begin with %q may be left: %v\n", w.prefix, err)
	}
}

// startPrograms starts a service of one process for each command line, and returns when each has
// acknowledged a write.
func startPrograms(ctx context.Context, open func(context.Context, int, workload) (sender, error), commands ...[]string) (*service, error) {
	logs, err := os.MkdirTemp("", "bench-logs-")
	if err != nil {
		return nil, err
	}
	var running []*local.Process
	s := &service{open: open, stop: func() error { return errors.Join(local.Stop(running...), os.RemoveAll(logs)) }}
	for i, words := range commands {
		log := filepath.Join(logs, strconv.Itoa(i))
		p, err := local.StartProcess(log, exec.Command(words[0], words[1:]...))
		if err != nil {
			return nil, errors.Join(err, s.stop())
		}
		running, s.pids = append(running, p), append(s.pids, p.Pid())
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		err := s.try(ctx, len(commands))
		if err == nil {
			return s, nil
		}
		for _, p := range running {
			if ended := p.Failed(); ended != nil {
				return nil, errors.Join(ended, s.stop())
			}
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("nothing was acknowledged within %s: %w", startTimeout, err), s.stop())
		case <-time.After(firstWriteWait):
		}
	}
}

// try sends a write to each of the processes.
func (s *service) try(ctx context.Context, processes int) error {
	w := workload{segments: 1, users: 1}
	for i := range processes {
		sender, err := s.open(ctx, i, w)
		if err != nil {
			return err
		}
		t := newTally()
		sender.send([]membership{{}}, time.Now(), t)
		sender.close()
		for _, trouble := range t.trouble {
			return errors.New(trouble.Example)
		}
	}
	return nil
}
