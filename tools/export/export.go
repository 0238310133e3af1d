// Package export streams all memberships, or the users of an audience, from PostgreSQL, for `headcount export`.
//
//	export.go   the attempts, each from one snapshot
//	cluster.go  waits for the copy, and learns whether it is in doubt
//	memory.go   the cluster's memory, against which the rows are checked
//	rows.go     reads the snapshot
//	formats.go  CSV and NDJSON
package export

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/draft"
	"headcount/internal/durable"
	"headcount/internal/wait"
	"headcount/pg/memberlists"
	"headcount/pg/pgurl"
	"headcount/tools/dial"
	"headcount/tools/display"
	"headcount/tools/pgread"
)

const (
	// attemptMax is longer than a node lets an expensive read wait and run, so that the node says what went wrong.
	attemptMax = time.Minute

	adviceNoWait  = "give --no-wait to export what PostgreSQL has, without the cluster"
	noteUnchecked = "unchecked: this is what PostgreSQL has, which may include users whom the cluster has removed, erased or excluded"
)

// Options says what [Run] writes.
type Options struct {
	DSN        string // of the database that the cluster copies its users to
	Expression string // "": all memberships. See [client.Quote] for one segment
	All        bool   // expired memberships too; not with Expression or AllowIncomplete

	URL    string // of a node, or of several, separated by commas
	As     dial.Credentials
	Wait   time.Duration // for PostgreSQL to catch up
	NoWait bool          // do without the cluster: PostgreSQL is taken as it is, and its clock decides

	AllowEmptyExclusions bool // see [audience.Expr.CheckExclusions]
	AllowIncomplete      bool // see [memberlists.ErrIncomplete]

	CSV bool // instead of NDJSON
	// ForSpreadsheets writes a CSV so that a spreadsheet shows names as they are, and an import reads the
	// same from what it saves.
	ForSpreadsheets bool

	To   io.Writer // takes the memberships if Path is empty
	Path string    // of a file, which is replaced once the new one is complete
	Out  io.Writer // takes warnings, and the last line
}

// exporter is one run of the command.
type exporter struct {
	Options
	query     memberlists.Query // without operands for all memberships
	database  *pgx.Conn
	headcount *client.Client // nil with NoWait
	warned    string         // all warnings so far

	// Each attempt sets these anew.
	view   memberlists.View
	memory *memory // nil with NoWait
	doubt  error   // a [memberlists.ErrIncomplete] that AllowIncomplete has accepted
}

// Run writes all memberships in the format of an import, or the users of an expression, each with the time at which it leaves
// the audience if nothing more is written. Only these users are in the order of their IDs.
//
// It waits until PostgreSQL has the writes that were acknowledged before the call, and streams from one snapshot what the cluster
// confirms. It fails if that may not be all.
func Run(ctx context.Context, o Options) (err error) {
	began := time.Now()
	x := &exporter{Options: o, query: memberlists.Query{AllowEmptyExclusions: o.AllowEmptyExclusions}}
	if o.Expression != "" {
		if x.query.Expr, err = audience.Parse(o.Expression); err != nil {
			return fmt.Errorf("reading the expression: %w", err)
		}
	}
	if o.NoWait && x.query.Expr.Operands.Has(audience.Sample) {
		return errors.New("only the cluster knows who is in a sample: leave out --no-wait")
	}
	if slices.ContainsFunc(x.query.Expr.Operands.Names(audience.Segment), draft.OfClient) {
		return errors.New("the temporary segment of an import cannot be exported: export the segment once the import has replaced it")
	}
	if x.database, err = pgurl.Connect(ctx, o.DSN); err != nil {
		return err
	}
	defer pgurl.End(x.database.Close)
	if !o.NoWait {
		if x.headcount, err = o.As.Dial(o.URL, client.Options{RetriesMax: dial.RetriesMax, AttemptTimeout: attemptMax, Warned: x.warn}); err != nil {
			return fmt.Errorf("nothing was exported: %w", err)
		}
		defer x.headcount.Close()
	}
	deadline := time.Now().Add(o.Wait)
	n, err := x.attempt(ctx, deadline)
	for (errors.Is(err, errHalfChanged) || errors.Is(err, memberlists.ErrBehind)) && !o.NoWait && time.Now().Before(deadline) {
		wait.Pause(ctx, time.Second)
		n, err = x.attempt(ctx, deadline)
	}
	if err == nil {
		x.report(n, time.Since(began))
	}
	return err
}

func (x *exporter) isWholeTable() bool { return x.Expression == "" }

// attempt exports from one snapshot, and returns how many lines it has written.
func (x *exporter) attempt(ctx context.Context, deadline time.Time) (n int, err error) {
	if x.NoWait {
		err = x.followPostgres(ctx)
	} else {
		err = x.followReplacements(ctx, deadline)
	}
	if err != nil {
		return 0, fmt.Errorf("nothing was exported: %w%s", err, adviceOn(err))
	}
	err = pgread.Snapshot(ctx, x.database, time.UTC, func(tx pgx.Tx) error {
		if err := x.checkSnapshot(ctx, tx); err != nil {
			return fmt.Errorf("nothing was exported: %w", err)
		}
		n, err = x.deliver(func(to io.Writer) (int, error) {
			write := x.writeUsers
			if x.isWholeTable() {
				write = x.writeMemberships
			}
			n, err := write(ctx, tx, to)
			return n, x.admit(err)
		})
		return err
	})
	return n, err
}

// admit returns err, unless it is a [memberlists.ErrIncomplete] that the options accept.
func (x *exporter) admit(err error) error {
	switch {
	case !errors.Is(err, memberlists.ErrIncomplete):
		return err
	case !x.AllowIncomplete:
		return fmt.Errorf("%w; to accept that, give --allow-incomplete", err)
	case x.doubt == nil:
		x.doubt = err
	}
	return nil
}

// deliver gives write the buffered destination, and returns how many lines it has written.
func (o Options) deliver(write func(to io.Writer) (int, error)) (n int, err error) {
	buffered := func(out io.Writer) (err error) {
		to := bufio.NewWriterSize(out, 1<<16)
		n, err = write(to)
		return errors.Join(err, to.Flush())
	}
	if o.Path == "" {
		err = buffered(o.To)
	} else {
		err = durable.ReplacePrivate(o.Path, buffered)
	}
	if err != nil {
		return n, fmt.Errorf("exporting: %w", err)
	}
	return n, nil
}

// warn prints a warning about the titles of the expression once, although several requests name them.
func (x *exporter) warn(warning string) {
	if !x.isWholeTable() && !strings.Contains(x.warned, warning) {
		x.warned += warning
		fmt.Fprintln(x.Out, "warning:", warning)
	}
}

// noteEmpty refuses an empty exclusion, and warns of the expression's other segments and categories that have no members.
func (x *exporter) noteEmpty(hasMembers func(audience.Operand) bool) error {
	if err := x.query.Expr.CheckExclusions(hasMembers); err != nil && !x.AllowEmptyExclusions {
		return err
	}
	for _, o := range x.query.Expr.Operands {
		if o.Kind != audience.Sample && !hasMembers(o) && !strings.Contains(x.warned, strconv.Quote(o.Label())) {
			x.warn(o.Phrase() + " has no members")
		}
	}
	return nil
}

func (x *exporter) report(lines int, took time.Duration) {
	unit := "user"
	if x.isWholeTable() {
		unit = "membership"
	}
	if x.doubt != nil {
		fmt.Fprintln(x.Out, "warning:", x.doubt)
	}
	if x.NoWait {
		fmt.Fprintln(x.Out, noteUnchecked)
	} else if x.memory.withheld > 0 {
		fmt.Fprintf(x.Out, "left out %s that PostgreSQL still lists, but the cluster excludes\n", display.Counted(x.memory.withheld, unit))
	}
	fmt.Fprintf(x.Out, "exported %s in %s\n", display.Counted(lines, unit), took.Round(time.Millisecond))
}
