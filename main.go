// Command headcount runs and operates a Headcount cluster. See package cli.
package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"headcount/cli"
	"headcount/internal/logqueue"
	"headcount/internal/timerslack"
)

// ballastBytes raise the heap at which Go collects garbage. A command that streams keeps only a few MiB, and would otherwise spend
// a third of its time on collections. Nothing touches the ballast, so only the further garbage takes memory.
const ballastBytes = 32 << 20

// main begins in the process's first thread: see timerslack.Raise.
func init() { runtime.LockOSThread() }

func main() {
	serves := len(os.Args) > 1 && os.Args[1] == "serve"
	var errs io.Writer = os.Stderr
	if serves {
		timerslack.Raise()
		signal.Ignore(syscall.SIGPIPE) // or a node would end with whoever reads its log
		errs = logqueue.Stderr()
	}
	runtime.UnlockOSThread()
	ctx, stop := signal.NotifyContext(context.Background(), stopSignals(serves)...)
	defer stop()
	var ballast []byte
	if len(os.Args) > 1 && os.Args[1] != "serve" && os.Args[1] != "dev" {
		context.AfterFunc(ctx, stop) // a second signal ends what waits for a pipe that nobody opens
		ballast = make([]byte, ballastBytes)
	}
	status := cli.Main(ctx, os.Args[1:], os.Stdout, errs)
	runtime.KeepAlive(ballast)
	os.Exit(status)
}

// stopSignals are the signals that ask a command to end in order. A node decides for itself what SIGHUP means.
func stopSignals(serves bool) []os.Signal {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !serves && !signal.Ignored(syscall.SIGHUP) { // nohup has it ignored
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}
