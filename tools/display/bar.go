package display

import (
	"cmp"
	"io"
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"

	"headcount/internal/printable"
)

const progressPause = 100 * time.Millisecond // between two drawings

// Bar is a progress bar. It draws nothing unless its output is a terminal, and it ignores errors in drawing.
type Bar struct {
	bar *progressbar.ProgressBar // nil: not on a terminal

	doing string
	at    func() (doing string, read int64) // nil: it counts steps. An empty doing leaves the label as it is
	More  func() string                     // follows the label; may be nil
}

// terminal returns out as a file if it is a terminal, and nil otherwise.
func terminal(out io.Writer) *os.File {
	if file, ok := printable.Exact(out).(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		return file
	}
	return nil
}

// NewByteBar starts a bar for reading size bytes. The bar calls at to learn how many have been read. It is not safe for
// concurrent use.
func NewByteBar(out io.Writer, doing string, size int64, at func() (doing string, read int64)) Bar {
	file := terminal(out)
	if file == nil {
		return Bar{}
	}
	return Bar{doing: doing, at: at, bar: progressbar.NewOptions64(size,
		progressbar.OptionSetWriter(file),
		progressbar.OptionSetDescription(printable.Line(doing)),
		progressbar.OptionThrottle(progressPause),
	)}
}

// NewBar starts a bar with the given number of steps, or -1 if that number is unknown. Any goroutine may add to the bar.
func NewBar(out io.Writer, doing string, steps int64) Bar {
	file := terminal(out)
	if file == nil {
		return Bar{}
	}
	return Bar{doing: doing, bar: progressbar.NewOptions64(steps,
		progressbar.OptionSetWriter(file),
		progressbar.OptionSetDescription(printable.Line(doing)),
		progressbar.OptionShowCount(),
		progressbar.OptionShowIts(),
		progressbar.OptionSetItsString("users"),
		progressbar.OptionThrottle(progressPause),
	)}
}

// Add counts steps that are done.
func (p Bar) Add(steps int) {
	switch {
	case p.at != nil:
		doing, read := p.at()
		p.describe(cmp.Or(doing, p.doing))
		_ = p.bar.Set64(min(read, p.bar.GetMax64()-1)) // a full bar could not be cleared
	case p.bar != nil:
		p.describe(p.doing)
		_ = p.bar.Add(steps)
	}
}

func (p Bar) describe(doing string) {
	if p.More != nil {
		doing += p.More()
	}
	p.bar.Describe(printable.Line(doing))
}

// Clear removes the bar, so that the next line replaces it.
func (p Bar) Clear() {
	if p.bar != nil {
		_ = p.bar.Clear()
	}
}
