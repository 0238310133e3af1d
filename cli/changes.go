package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/durable"
	"headcount/internal/shell"
)

const changesHelp = `The command prints the events from the oldest that is kept to the latest. A token needs the role members.
With --change, --newest or CSV, it omits the events of users who have been erased since, and it prints erasures only
if you give --change erased.

A cursor is a position in the feed. With --cursor-file, the command stores its cursor after it has printed each page of
events. If it is killed and run again with the same filters, it misses no event, but may repeat a page: skip the events
whose id is not greater than the last id that you handled. Events that were written to a pipe count as printed, even if
the reader of the pipe dies.

The exit status is 3 if events after the cursor are no longer kept, or were lost. Then delete the cursor file, and start
again as in the first example.`

const (
	cursorBytesMax = 128
	pageEventsMax  = 1000
	// atomicWriteBytes is how much a pipe takes whole or not at all.
	atomicWriteBytes = 4096
)

func changesCommand() (c *cobra.Command) {
	var q client.ChangesQuery
	var follow, asJSON bool
	var path, format string
	var limit int
	var complained time.Time
	waiting := func(err error, _ time.Duration) {
		if time.Since(complained) > time.Minute {
			complained = time.Now()
			complain(c.ErrOrStderr(), "trying again", err)
		}
	}
	c = ask("changes", "print who entered and who left the watched segments, as NDJSON or CSV", client.Options{Waiting: waiting},
		func(ctx context.Context, headcount *client.Client, _ []string) (any, error) {
			f, err := downloadFormat(format, asJSON)
			isCSV := f != "" && f != client.NDJSON
			switch err = cmp.Or(err, checkLimit(c, limit)); {
			case err != nil:
				return nil, err
			case (follow || path != "") && (q.Newest || isCSV):
				return nil, wrongUsage("--follow and --cursor-file cannot be combined with --newest or CSV")
			case limit > 0 && (follow || isCSV):
				return nil, wrongUsage("--limit cannot be combined with --follow or CSV: to get a shorter file, give --since")
			}
			stored, err := readCursor(path)
			if err != nil {
				return nil, fmt.Errorf("--cursor-file: %w", err)
			}
			if stored != "" {
				q.After, q.Since = stored, 0 // after a longer pause, --since 1h would skip exits and erasures
			}
			warnOfUnwatched(c, headcount, q.Segments)
			if follow {
				return nil, followChanges(ctx, headcount, q, dataOut(c), path)
			}
			if !isCSV {
				return nil, printChanges(ctx, headcount, q, limit, dataOut(c), path)
			}
			file, err := headcount.DownloadChanges(ctx, q, f)
			if err != nil {
				return nil, err
			}
			return nil, printFile(dataOut(c), file)
		})
	c.Long = c.Short + "\n\n" + changesHelp
	c.Example = `  headcount watch sports
  headcount changes --after now --cursor-file sports.cursor
  headcount members sports > sports.txt
  headcount changes --segment sports --follow --cursor-file sports.cursor >> sports.ndjson

  headcount changes --newest --limit 20
  headcount changes --segment sports --change left --since 7d --format csv > left.csv`
	f := c.Flags()
	f.BoolVar(&follow, "follow", false, "wait for further events until interrupted, also while nodes or PostgreSQL are down")
	f.StringArrayVar(&q.Segments, "segment", nil, "print only the events of the segment with this `title`; may be repeated")
	f.StringVar(&q.Change, "change", "", "print only the events of this `kind`: entered, left or erased")
	instantFlag(c, "since", "unless --cursor-file has a cursor, print only the events from this `instant` on", ago, func(at client.UnixSeconds) { q.Since = at })
	f.BoolVar(&q.Newest, "newest", false, "print the newest event first")
	f.IntVar(&limit, "limit", 0, "end after this many events")
	f.StringVar(&format, "format", "", formatUsage+" (default: ndjson)")
	f.BoolVar(&q.AllowIncomplete, "allow-incomplete", false, "with CSV: do not wait until PostgreSQL has the latest writes")
	f.BoolVar(&asJSON, "json", false, "the same as --format ndjson")
	f.StringVar(&q.After, "after", "", "begin after this `cursor`; give now to skip all earlier events; ignored if --cursor-file has a cursor")
	f.StringVar(&path, "cursor-file", "", "`file` to resume from, and to keep the cursor in")
	return c
}

// warnOfUnwatched explains a feed that will stay silent. A token without the role read gets no warning.
func warnOfUnwatched(c *cobra.Command, headcount *client.Client, titles []string) {
	watches, err := headcount.Watches(c.Context(), client.Linearizable())
	if err != nil {
		return
	}
	if len(watches) == 0 && len(titles) == 0 {
		fmt.Fprintln(c.ErrOrStderr(), "warning: no segment is watched: see headcount watch")
	}
	for _, title := range titles {
		if !isWatched(watches, title) {
			fmt.Fprintf(c.ErrOrStderr(), "warning: %q is not watched, or this token may not see it: see headcount watch\n", title)
		}
	}
}

// printChanges ends after the latest event, or after limit events unless that is 0.
func printChanges(ctx context.Context, headcount *client.Client, q client.ChangesQuery, limit int, out io.Writer, path string) error {
	for left := cmp.Or(limit, math.MaxInt); ; {
		q.Limit = min(left, pageEventsMax)
		page, err := headcount.Changes(ctx, q)
		if err == nil {
			err = deliverChanges(page, out, path)
		}
		if q.After, left = page.Next, left-len(page.Changes); err != nil || !page.More || left <= 0 {
			return err
		}
	}
}

func followChanges(ctx context.Context, headcount *client.Client, q client.ChangesQuery, out io.Writer, path string) error {
	for page, err := range headcount.Follow(ctx, q) {
		if err == nil {
			err = deliverChanges(page, out, path)
		} else if ctx.Err() != nil {
			break // a signal is how following ends
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deliverChanges prints a page, and only then stores its cursor, unless path is empty.
func deliverChanges(page client.ChangesPage, out io.Writer, path string) error {
	lines := bufio.NewWriterSize(out, atomicWriteBytes)
	for _, event := range page.Changes {
		line, _ := json.Marshal(event) // strings and a number cannot fail
		if len(line) >= lines.Available() {
			_ = lines.Flush() // each write ends a line, in case it is the last before a kill; an error stays
		}
		fmt.Fprintf(lines, "%s\n", line)
	}
	if err := lines.Flush(); err != nil || path == "" {
		return err
	}
	err := syncOutput(out)
	if err == nil {
		err = durable.Replace(path, 0o644, func(w io.Writer) error {
			_, err := fmt.Fprintln(w, page.Next)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("the cursor was not stored, so resume with --after %s: %w", shell.Quote(page.Next), err)
	}
	return nil
}

// syncOutput keeps a loss of power from leaving the cursor ahead of the events in a file.
func syncOutput(out io.Writer) error {
	if file, ok := out.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return file.Sync()
		}
	}
	return nil
}

// readCursor returns "" if there is no such file, or it is empty.
func readCursor(path string) (string, error) {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	text, err := io.ReadAll(io.LimitReader(file, 2*cursorBytesMax))
	cursor := strings.TrimSpace(string(text))
	if len(cursor) > cursorBytesMax || strings.ContainsAny(cursor, " \n") {
		return "", fmt.Errorf("%s has something other than a cursor: name a new file", path)
	}
	return cursor, err
}
