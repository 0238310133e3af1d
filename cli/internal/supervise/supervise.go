// Package supervise keeps the processes of `headcount dev` running: it starts a node or the private PostgreSQL again when that
// fails, and reports the restart.
package supervise

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"headcount/internal/child"
	"headcount/internal/wait"
	"headcount/pg/pglocal"
)

const (
	restartAfter = 2 * time.Second  // until a process that failed is started again
	stopTimeout  = 15 * time.Second // until a node that does not end is killed
	stopNotice   = 2 * time.Second  // until it is mentioned
)

// Node is a process of `headcount serve`.
type Node struct {
	ID, URL string
	Command []string // the program and its arguments
	Env     []string
	Log     string // path of the file that takes its output
}

// Run keeps the node running until ctx ends, then stops it. The error is nil unless it could not be started.
func (n Node) Run(ctx context.Context, say func(format string, args ...any)) error {
	for ; ctx.Err() == nil; wait.Pause(ctx, restartAfter) {
		if err := os.MkdirAll(filepath.Dir(n.Log), 0o700); err != nil {
			return fmt.Errorf("starting node %s: %w", n.ID, err)
		}
		command := exec.Command(n.Command[0], n.Command[1:]...)
		command.Env = n.Env
		p, err := child.StartLogged(command, syscall.SIGINT, n.Log, 0o600)
		if err != nil {
			return fmt.Errorf("starting node %s: %w", n.ID, err)
		}
		say("node %s pid %d %s", n.ID, p.Pid(), n.URL)
		select {
		case <-p.Ended():
			if refusal := n.refusal(); refusal != "" && command.ProcessState.Exited() {
				return fmt.Errorf("node %s cannot start (--data gives dev another directory): %s", n.ID, refusal)
			}
			say("node %s ended (%s): it starts again in %v, see %s", n.ID, command.ProcessState, restartAfter, n.Log)
		case <-ctx.Done():
			notice := time.AfterFunc(stopNotice, func() {
				say("node %s was asked to stop, and will be killed if it is still running in %v", n.ID, stopTimeout-stopNotice)
			})
			// After SIGINT a node ends without http.stop_delay. The notice has told of a kill.
			_ = child.Stop(syscall.SIGINT, stopTimeout, p)
			notice.Stop()
		}
	}
	return nil
}

// refusal returns why the node did not take its data directory, if its log ends with that.
func (n Node) refusal() string {
	log, _ := os.ReadFile(n.Log) // then there is nothing to tell
	log = bytes.TrimSpace(log)
	if last, ok := bytes.CutPrefix(log[bytes.LastIndexByte(log, '\n')+1:], []byte("headcount serve: ")); ok && bytes.Contains(last, []byte(" belongs to ")) {
		return string(last)
	}
	return ""
}

// Postgres watches a running server, and restarts it with the options o whenever it exits. Calling stop ends the watching
// and stops the server.
func Postgres(server *pglocal.Server, o pglocal.Options, say func(format string, args ...any)) (stop func()) {
	url := server.URL()
	ctx, cancel := context.WithCancel(context.Background())
	var keeping sync.WaitGroup
	keeping.Go(func() {
		defer func() { server.Stop() }()
		for {
			select {
			case <-server.Done():
			case <-ctx.Done():
				return
			}
			say("postgres: the server has stopped, and starts again in %v, see %s", restartAfter, o.Dir)
			server.Stop() // gives the directory back
			if wait.Pause(ctx, restartAfter); ctx.Err() != nil {
				return
			}
			again, err := pglocal.Start(ctx, o)
			if err != nil {
				if ctx.Err() == nil {
					say("postgres: %v", err)
				}
				continue
			}
			server = again
			say("postgres pid %d", server.Pid())
			if server.URL() != url {
				say("postgres: the server restarted with a new database and a different password: restart this command")
			}
		}
	})
	return func() {
		cancel()
		keeping.Wait()
	}
}
