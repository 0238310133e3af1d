package pglocal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

const (
	launchMax   = 10 * time.Minute // one launch; crash recovery may have gigabytes of log to go through
	logBytesMax = 8 << 20          // then postgres.log becomes postgres.log.1
)

var (
	errPortTaken = errors.New("the port is taken")
	// errDying says that some backends of a killed postmaster are still running.
	errDying = errors.New("the previous PostgreSQL is still shutting down")
)

func freePort() (int, error) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return 0, fmt.Errorf("find a free port: %w", err)
	}
	defer func() { _ = listener.Close() }()
	return listener.Addr().(*net.TCPAddr).Port, nil
}

// launchAfterLast waits for the backends of a killed server to end.
func launchAfterLast(ctx context.Context, h home, binDir string, a account, o Options) (*process, error) {
	deadline := time.Now().Add(immediateShutdownMax)
	for {
		p, err := launch(ctx, h, binDir, a, o)
		if !errors.Is(err, errDying) || time.Now().After(deadline) {
			return p, err
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(5 * pollInterval):
		}
	}
}

// launch starts the server and returns once it accepts connections.
func launch(ctx context.Context, h home, binDir string, a account, o Options) (*process, error) {
	log, begin, err := openLog(h, a)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	cmd := exec.Command(filepath.Join(binDir, "postgres"), settings(h, o)...)
	cmd.Dir = string(h)
	cmd.Env = environment(string(h))
	cmd.Stdout, cmd.Stderr = log, log
	p, err := startProcess(cmd, a)
	if err != nil {
		return nil, err
	}
	ended := func() bool {
		select {
		case <-p.done:
			return true
		default:
			return false
		}
	}
	ready := func() bool {
		f, ok := readPostmasterFile(h.data())
		return ok && f.pid == p.pid && f.ready
	}
	_, err = pollUntil(ctx, launchMax, func() bool { return ended() || ready() })
	switch {
	case ended():
		return nil, whyEnded(h, begin)
	case err == nil && ready():
		return p, nil
	case err == nil:
		err = fmt.Errorf("not ready after %s: %w", launchMax, whyEnded(h, begin))
	}
	p.signal(syscall.SIGQUIT)
	<-p.done
	return nil, err
}

// settings returns the server's settings: nothing but loopback, everything durable, and memory for several million memberships,
// taken as it is touched. They are on the command line so that a new version of this program brings its own.
func settings(h home, o Options) []string {
	args := []string{"-D", h.data()}
	for _, setting := range []string{
		"listen_addresses=127.0.0.1",
		"port=" + strconv.Itoa(o.Port),
		"unix_socket_directories=",
		"password_encryption=scram-sha-256",
		"fsync=on",
		"full_page_writes=on",
		"synchronous_commit=on",
		fmt.Sprintf("shared_buffers=%dMB", max(o.SharedBuffersMB, 512)),
		"log_checkpoints=off",
	} {
		args = append(args, "-c", setting)
	}
	return args
}

// openLog returns the server's log and where the coming run begins in it.
func openLog(h home, a account) (log *os.File, begin int64, err error) {
	if info, err := os.Stat(h.log()); err == nil && info.Size() > logBytesMax {
		if err := os.Rename(h.log(), h.log()+".1"); err != nil {
			return nil, 0, fmt.Errorf("set the old log aside: %w", err)
		}
	}
	log, err = os.OpenFile(h.log(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, 0, fmt.Errorf("open the server's log: %w", err)
	}
	info, err := log.Stat()
	if err == nil {
		err = a.own(h.log())
	}
	if err != nil {
		_ = log.Close()
		return nil, 0, fmt.Errorf("prepare the server's log: %w", err)
	}
	return log, info.Size(), nil
}

// whyEnded reads the reason from the server's own words since begin.
func whyEnded(h home, begin int64) error {
	text, err := os.ReadFile(h.log())
	if err != nil {
		return fmt.Errorf("the server exited, and its log cannot be read: %w", err)
	}
	said := bytes.TrimSpace(text[min(begin, int64(len(text))):])
	switch {
	case bytes.Contains(said, []byte("Address already in use")):
		return fmt.Errorf("%w: %s", errPortTaken, lastWords(said))
	case bytes.Contains(said, []byte("pre-existing shared memory block")):
		return fmt.Errorf("%w: %s", errDying, lastWords(said))
	}
	return fmt.Errorf("it said: %s", lastWords(said))
}
