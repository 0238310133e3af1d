package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/timeparse"
)

// audienceTimeout is longer than a node lets an audience wait and run, so that the node says what went wrong.
const audienceTimeout = time.Minute

// A reading is a command that reads from the cluster, with what its flags and the replies have given.
type reading struct {
	*cobra.Command
	headcount *client.Client
	options   []client.ReadOption // for each request

	local, asJSON bool
	reply         json.RawMessage // the last one; nil: the command has streamed its output
	warned        string          // all that nodes have warned of
}

// read is [ask] for a command that only reads. With --json, it prints the node's reply in place of what do returns.
func read(use, short string, do readFunc) *reading { return readWithin(0, use, short, do) }

type readFunc func(ctx context.Context, r *reading, args []string) (any, error)

// readWithin is [read] with another [client.Options.AttemptTimeout].
func readWithin(timeout time.Duration, use, short string, do readFunc) *reading {
	r := new(reading)
	o := client.Options{AttemptTimeout: timeout, Warned: func(warning string) {
		r.warned += warning
		warn(r.Command, warning)
	}}
	r.Command = ask(use, short, o, func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
		r.headcount = headcount
		r.add(client.Reply(&r.reply))
		r.add(consistency(r.local))
		shown, err := do(ctx, r, args)
		if r.asJSON && r.reply != nil {
			return string(bytes.TrimSpace(r.reply)), err
		}
		return shown, err
	})
	r.Flags().BoolVar(&r.local, "local", false, "answer from the node's own memory: this works without a majority of the nodes, but the answer may be stale")
	r.Flags().BoolVar(&r.asJSON, "json", false, "print the API's JSON response")
	return r
}

func (r *reading) add(options ...client.ReadOption) { r.options = append(r.options, options...) }

func consistency(local bool) client.ReadOption {
	if local {
		return client.Local()
	}
	return client.Linearizable()
}

// A direction is where a length of time leads from now.
type direction int64

const (
	ago   direction = -1
	ahead direction = 1
)

// instantFlag defines a flag for an instant, which may be given as a distance from now. An empty value is none. In the past,
// a date alone is taken as its midnight in UTC.
func instantFlag(c *cobra.Command, name, usage string, d direction, set func(client.UnixSeconds)) {
	usage += ": such as 2027-12-28T13:20:00Z, " + map[direction]string{
		ago:   "2027-12-28 for that day's start in UTC, Unix seconds, or 7d for a week ago",
		ahead: "Unix seconds, or 7d for a week from now",
	}[d]
	c.Flags().Func(name, usage, func(text string) error {
		if text == "" {
			return nil
		}
		length, notLength := lengthOf("--"+name, text)
		if notLength == nil {
			set(client.At(time.Now().Add(time.Duration(d) * length)))
			return nil
		}
		var parser timeparse.Parser
		if _, notDate := time.Parse(time.DateOnly, text); notDate == nil && d == ago {
			parser.Zone = time.UTC
		}
		at, err := parser.Parse(text)
		if errors.Is(err, timeparse.ErrLength) {
			return fmt.Errorf("%w, or a length of time with its unit, such as 7d", err)
		}
		set(client.At(at))
		return err
	})
}

// instantOption defines an [instantFlag] that gives an option.
func (r *reading) instantOption(name, usage string, d direction, option func(client.UnixSeconds) client.ReadOption) {
	instantFlag(r.Command, name, usage, d, func(at client.UnixSeconds) { r.add(option(at)) })
}

// switchOption defines a flag that gives an option if it is true.
func (r *reading) switchOption(name, usage string, option client.ReadOption) {
	on := r.Flags().Bool(name, false, usage)
	run := r.RunE
	r.RunE = func(c *cobra.Command, args []string) error {
		if *on {
			r.add(option)
		}
		return run(c, args)
	}
}

// checkLimit refuses a --limit that was given and is not positive.
func checkLimit(c *cobra.Command, limit int) error {
	if c.Flags().Changed("limit") && limit < 1 {
		return wrongUsage("--limit %d: give 1 or more", limit)
	}
	return nil
}

const formatUsage = "`format`: ndjson, csv, or spreadsheet, which is CSV with an apostrophe before each name that a spreadsheet would evaluate or round"

// downloadFormat checks --format of a list. --json is ndjson, and "" is neither.
func downloadFormat(format string, asJSON bool) (client.Format, error) {
	switch f := client.Format(format); {
	case asJSON && f != "" && f != client.NDJSON:
		return "", wrongUsage("give --json or --format, not both")
	case asJSON:
		return client.NDJSON, nil
	case f == "", f == client.CSV, f == client.Spreadsheet, f == client.NDJSON:
		return f, nil
	}
	return "", wrongUsage("--format %q: say csv, spreadsheet or ndjson", format)
}

// printFile prints a download, and closes it. It ends with a whole line also if the download breaks: half an ID may be
// another user's.
func printFile(to io.Writer, file io.ReadCloser) error {
	defer func() { _ = file.Close() }()
	out := bufio.NewWriter(to)
	for lines := bufio.NewReader(file); ; {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF && len(line) == 0 {
			return out.Flush()
		} else if err != nil {
			return errors.Join(fmt.Errorf("the list is incomplete, ask for it again: %w", err), out.Flush())
		}
		if _, err := out.Write(line); err != nil {
			return err
		}
	}
}

func showTime(at client.UnixSeconds) string { return at.Time().Format(time.RFC3339) }
