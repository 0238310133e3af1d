package tools

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

const progressPause = 100 * time.Millisecond // between two drawings

// progress is a progress bar on a terminal, and nothing elsewhere. add may be called from any
// goroutine. Errors of drawing are ignored.
type progress struct {
	bar *progressbar.ProgressBar // nil: not on a terminal

	// Of an import from files, whose bar shows their bytes. Only one goroutine calls add then.
	files *Files
	doing string
}

// terminal returns nil if out is none.
func terminal(out io.Writer) *os.File {
	if file, ok := out.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		return file
	}
	return nil
}

// progressOf starts the bar of an import that has so many records behind it.
func progressOf(ctx context.Context, out io.Writer, doing string, from Source, behind int64) progress {
	files, ok := from.(*Files)
	if !ok || files.size == 0 || terminal(out) == nil {
		return newProgress(out, doing, max(-1, from.Estimate(ctx)-behind))
	}
	return progress{files: files, doing: doing, bar: progressbar.NewOptions64(files.size,
		progressbar.OptionSetWriter(out),
		progressbar.OptionSetDescription(doing),
		progressbar.OptionThrottle(progressPause),
	)}
}

// newProgress starts a bar of so many steps, -1: unknown.
func newProgress(out io.Writer, doing string, steps int64) progress {
	file := terminal(out)
	if file == nil {
		return progress{}
	}
	return progress{bar: progressbar.NewOptions64(steps,
		progressbar.OptionSetWriter(file),
		progressbar.OptionSetDescription(doing),
		progressbar.OptionShowCount(),
		progressbar.OptionShowIts(),
		progressbar.OptionSetItsString("users"),
		progressbar.OptionThrottle(progressPause),
	)}
}

func (p progress) add(steps int) {
	switch {
	case p.files != nil:
		if parts := len(p.files.set.Parts); parts > 1 {
			p.bar.Describe(fmt.Sprintf("%s file %d of %d", p.doing, p.files.part+1, parts))
		}
		_ = p.bar.Set64(min(p.files.position.Load(), p.files.size-1)) // a full bar could not be cleared
	case p.bar != nil:
		_ = p.bar.Add(steps)
	}
}

// clear removes the bar, so that the next line replaces it.
func (p progress) clear() {
	if p.bar != nil {
		_ = p.bar.Clear()
	}
}
