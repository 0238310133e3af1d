package tools

import (
	"context"
	"fmt"
	"io"
	"time"

	"headcount/internal/timeparse"
)

// Lines is a [Source] of memberships as the API takes them in bulk: one JSON object a line. Each needs an
// expiry, and none may be a removal. Fields that it does not know are ignored.
//
// Deprecated: Use a [File] with the format [JSON].
type Lines struct {
	From io.Reader
	Path string         // for Name
	Zone *time.Location // of expiries without an offset
}

// Name implements [Source].
func (l *Lines) Name() string { return fmt.Sprintf("ndjson %s in %s", l.Path, l.Zone) }

// Estimate implements [Source].
func (l *Lines) Estimate(ctx context.Context) int64 { return l.file().Estimate(ctx) }

// Read implements [Source]. A mark is the number of a line.
func (l *Lines) Read(ctx context.Context, mark string, take func(Found) error) error {
	return l.file().Read(ctx, mark, func(f Found) error {
		switch {
		case f.Problem != "":
		case f.Remove:
			f.Remove, f.Problem = false, "it asks for a removal, which this source does not do"
		case f.Expiry == 0:
			f.Problem = "it has no expiry"
		}
		return take(f)
	})
}

func (l *Lines) file() *File {
	return &File{From: l.From, Format: JSON, Values: Values{Instants: timeparse.Parser{Zone: l.Zone}, Verbatim: true}}
}
