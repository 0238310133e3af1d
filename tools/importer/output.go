package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"headcount/client"
	"headcount/internal/printable"
	"headcount/tools/display"
)

const (
	waitingSilent = 5 * time.Second // for elections
	waitingEvery  = time.Minute     // between two lines
)

// output is what an import prints while it runs. Requests tell from their own goroutines why they have to wait.
type output struct {
	mu    sync.Mutex
	to    io.Writer
	bar   display.Bar
	since time.Time // zero: nothing waits
	told  time.Time
}

// say prints a line in the place of the bar.
func (o *output) say(format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bar.Clear()
	fmt.Fprintln(o.to, printable.Line(fmt.Sprintf(format, args...)))
}

// Write implements [io.Writer]. It may be called concurrently with say.
func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.to.Write(p)
}

// show puts a bar in the place of the present one. more may be nil.
func (o *output) show(bar display.Bar, more func() string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bar.Clear()
	o.bar = bar
	o.bar.More = more
}

func (o *output) hideBar() { o.show(display.Bar{}, nil) }

func (o *output) advance(records int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bar.Add(records)
}

// waits is [client.Options.Waiting].
func (o *output) waits(err error, pause time.Duration) {
	o.mu.Lock()
	now := time.Now()
	if o.since.IsZero() {
		o.since = now
	}
	due := now.Add(pause).Sub(o.since) >= waitingSilent && now.Sub(o.told) >= waitingEvery
	if due {
		o.told = now
	}
	o.mu.Unlock()
	if due {
		o.say("waiting: %v", err)
	}
}

func (o *output) goesOn() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.since, o.told = time.Time{}, time.Time{}
}

const firstAnswerMax = 8 * time.Second

// firstAnswer waits until a node answers. Later an import waits for hours, but a URL at which nobody
// has ever answered is likely to be wrong. Every node answers this question, and a proxy that keeps it
// from clients says so.
func firstAnswer(ctx context.Context, headcount *client.Client, wait time.Duration) error {
	asking, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	err := headcount.Alive(asking)
	var problem *client.Problem
	if err == nil || errors.As(err, &problem) && problem.Status < http.StatusInternalServerError {
		return nil
	}
	return fmt.Errorf("no node has answered within %s, so nothing was posted: check --url: %w", wait, err)
}
