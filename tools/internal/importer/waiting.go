package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"headcount/client"
	"headcount/tools/internal/display"
)

const (
	waitingSilent = 5 * time.Second // for elections
	waitingEvery  = time.Minute     // between two lines
)

// waiting reports why an import has to wait. It is used by one goroutine.
type waiting struct {
	out   io.Writer
	bar   display.Bar
	since time.Time // zero: it does not wait
	told  time.Time
}

func (w *waiting) tell(err error, _ time.Duration) {
	now := time.Now()
	if w.since.IsZero() {
		w.since = now
	}
	if now.Sub(w.since) < waitingSilent || now.Sub(w.told) < waitingEvery {
		return
	}
	w.told = now
	w.bar.Clear()
	fmt.Fprintf(w.out, "waiting: %v\n", err)
}

func (w *waiting) over() { w.since, w.told = time.Time{}, time.Time{} }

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
