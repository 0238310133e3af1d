package cli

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

	"headcount/config"
	"headcount/internal/child"
	"headcount/pglocal"
)

// supervise keeps one node's process running until ctx ends, then stops it. A node
// that fails is started again. The error is nil unless it could not be started.
func (d *devCluster) supervise(ctx context.Context, i int) error {
	id := fmt.Sprintf("n%d", i+1)
	for {
		node, ended, err := d.start(id)
		if err != nil {
			return fmt.Errorf("starting node %s: %w", id, err)
		}
		d.out.printf("node %s pid %d %s", id, node.Process.Pid, d.url(i))
		select {
		case <-ended:
			if refusal := d.refusal(id); refusal != "" && node.ProcessState.Exited() {
				return fmt.Errorf("node %s cannot start (--data gives dev another directory): %s", id, refusal)
			}
			d.out.printf("node %s ended (%s): it starts again in %v, see %s", id, node.ProcessState, restartAfter, d.logPath(id))
		case <-ctx.Done():
			d.stop(id, node, ended)
			return nil
		}
		select {
		case <-time.After(restartAfter):
		case <-ctx.Done():
			return nil
		}
	}
}

// keepPostgres starts the private PostgreSQL again when it fails. stop ends it.
func (d *devCluster) keepPostgres(server *pglocal.Server, o pglocal.Options) (stop func()) {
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
			d.out.printf("postgres: it does not run, and starts again in %v, see %s", restartAfter, o.Dir)
			server.Stop() // gives the directory back
			select {
			case <-time.After(restartAfter):
			case <-ctx.Done():
				return
			}
			again, err := pglocal.Start(ctx, o)
			if err != nil {
				if ctx.Err() == nil {
					d.out.printf("postgres: %v", err)
				}
				continue
			}
			server = again
			d.out.printf("postgres pid %d", server.Pid())
			if server.URL() != d.postgres {
				d.out.printf("postgres: it is a new one, with another password: start this command again")
			}
		}
	})
	return func() {
		cancel()
		keeping.Wait()
	}
}

func (d *devCluster) logPath(id string) string { return filepath.Join(d.dir, id, "node.log") }

// refusal returns why a node did not take its data directory, if its log ends with that.
func (d *devCluster) refusal(id string) string {
	log, _ := os.ReadFile(d.logPath(id)) // then there is nothing to tell
	log = bytes.TrimSpace(log)
	if last, ok := bytes.CutPrefix(log[bytes.LastIndexByte(log, '\n')+1:], []byte("headcount serve: ")); ok && bytes.Contains(last, []byte(" belongs to ")) {
		return string(last)
	}
	return ""
}

// start runs headcount serve as a process. Its log goes to a file.
func (d *devCluster) start(id string) (node *exec.Cmd, ended <-chan struct{}, err error) {
	program, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	if err := os.MkdirAll(filepath.Join(d.dir, id), 0o700); err != nil {
		return nil, nil, err
	}
	log, err := os.OpenFile(d.logPath(id), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = log.Close() }() // the process has it too
	node = exec.Command(program, "serve", "--config", d.configPath(), "--node", id)
	// The URL has a password in it: it goes through the environment, not a file.
	node.Env = append(os.Environ(), config.PostgresURLEnv+"="+d.postgres)
	node.Stdout, node.Stderr = log, log
	ended, err = child.Start(node, syscall.SIGINT)
	return node, ended, err
}

// stop interrupts a node, which then ends without http.stop_delay, and kills it after stopTimeout.
func (d *devCluster) stop(id string, node *exec.Cmd, ended <-chan struct{}) {
	// An error means that it has ended already.
	_ = node.Process.Signal(syscall.SIGINT)
	select {
	case <-ended:
		return
	case <-time.After(stopNotice):
	}
	d.out.printf("node %s was asked to end: in %v at the latest it is killed", id, stopTimeout-stopNotice)
	select {
	case <-ended:
	case <-time.After(stopTimeout - stopNotice):
		_ = node.Process.Kill()
		<-ended
	}
}
