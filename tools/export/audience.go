package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/draft"
	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/pg/memberlists"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/tools/dial"
	"headcount/tools/display"
	"headcount/tools/pgread"
	"headcount/tools/source"
)

const (
	// statusAgeMax is how old a node's status of another node may be.
	statusAgeMax = 3 * time.Second
	// audienceAttemptMax is longer than a node lets an audience wait and run, so that the node says what went wrong.
	audienceAttemptMax = time.Minute

	adviceNoWait = "give --no-wait to export what PostgreSQL has, without the cluster"
)

// AudienceOptions says what [Audience] writes.
type AudienceOptions struct {
	Options           // without All
	Expression string // see [client.Quote] for one segment

	URL    string // of a node, or of several, separated by commas
	As     dial.Credentials
	Wait   time.Duration // for PostgreSQL to catch up
	NoWait bool          // do without the cluster: PostgreSQL is taken as it is, and its clock decides
}

// members is where the users of an audience come from.
type members struct {
	expression audience.Expr
	database   *pgx.Conn
	headcount  *client.Client // nil: PostgreSQL alone decides
	memory     *memory        // nil without headcount
	view       memberlists.View
	doubts     []client.Finding // about the copy
}

// Audience writes the users of an expression in the order of their IDs, each with the time at which it leaves
// the audience if nothing more is written. An import reads that into a segment.
//
// It waits until PostgreSQL has the writes that were acknowledged before the call, and streams from one snapshot
// those users whom the cluster confirms. If their number is not the cluster's, it says so to Out.
func Audience(ctx context.Context, o AudienceOptions) error {
	began := time.Now()
	if o.All {
		return errors.New("an audience has no expired memberships: leave out --all")
	}
	expression, err := audience.Parse(o.Expression)
	if err != nil {
		return fmt.Errorf("reading the expression: %w", err)
	}
	if slices.ContainsFunc(expression.Titles, draft.OfClient) {
		return errors.New("the temporary segment of an import cannot be exported: export the segment once the import has replaced it")
	}
	database, err := pgurl.Connect(ctx, o.DSN)
	if err != nil {
		return err
	}
	defer pgurl.End(database.Close)

	var warned string
	warn := func(warning string) { // several requests name the same titles
		if !strings.Contains(warned, warning) {
			warned += warning
			fmt.Fprintln(o.Out, "warning:", warning)
		}
	}
	m := &members{expression: expression, database: database}
	if !o.NoWait {
		if m.headcount, err = o.As.Dial(o.URL, client.Options{RetriesMax: dial.RetriesMax, AttemptTimeout: audienceAttemptMax, Warned: warn}); err != nil {
			return fmt.Errorf("nothing was exported: %w", err)
		}
		defer m.headcount.Close()
	}
	deadline := time.Now().Add(o.Wait)
	n, expected, err := o.attempt(ctx, m, deadline)
	for (errors.Is(err, errHalfChanged) || errors.Is(err, memberlists.ErrBehind)) && !o.NoWait && time.Now().Before(deadline) {
		wait.Pause(ctx, time.Second)
		n, expected, err = o.attempt(ctx, m, deadline)
	}
	if err != nil {
		return err
	}
	for _, f := range m.doubts {
		fmt.Fprintln(o.Out, "warning:", f.Message)
	}
	for _, title := range expected.EmptySegments {
		if !strings.Contains(warned, strconv.Quote(title)) {
			warn(fmt.Sprintf("the segment %q has no members", title))
		}
	}
	if o.NoWait {
		fmt.Fprintln(o.Out, noteUnchecked)
	} else {
		m.memory.report(o.Out)
	}
	if !o.NoWait && uint64(n) != expected.UsersCount {
		fmt.Fprintf(o.Out, "the cluster counted %s just before: unless memberships were written or expired meanwhile, check --dsn and run headcount verify\n",
			display.Counted(expected.UsersCount, "user"))
	}
	fmt.Fprintf(o.Out, "exported %s in %s\n", display.Counted(n, "user"), time.Since(began).Round(time.Millisecond))
	return nil
}

// attempt exports from one snapshot. It returns how many users there were, and the cluster's own count.
func (o AudienceOptions) attempt(ctx context.Context, m *members, deadline time.Time) (n int, expected client.Audience, err error) {
	if o.NoWait {
		err = m.followPostgres(ctx)
	} else {
		expected, err = m.followReplacements(ctx, deadline)
	}
	if errors.Is(err, errNotCaughtUp) {
		err = fmt.Errorf("%w within %s, and headcount status says why: give a longer --wait, or %s", err, o.Wait, adviceNoWait)
	}
	if err != nil {
		return 0, expected, fmt.Errorf("nothing was exported: %w%s", err, adviceOn(err))
	}
	err = pgread.Snapshot(ctx, m.database, time.UTC, func(tx pgx.Tx) error {
		if err := requireWholeSegments(ctx, tx, m.expression.Titles, o.Out); err != nil {
			return fmt.Errorf("nothing was exported: %w", err)
		}
		if o.NoWait {
			if expected.EmptySegments, err = m.emptySegments(ctx, tx); err != nil {
				return fmt.Errorf("nothing was exported: %w", err)
			}
		}
		n, err = o.deliver(func(to io.Writer) (int, error) { return o.write(ctx, m, tx, to) })
		return err
	})
	return n, expected, err
}

var (
	errNotCaughtUp = errors.New("PostgreSQL has not caught up with the cluster")
	errHalfChanged = errors.New("a large segment is being emptied or replaced, and PostgreSQL has only a part of it: " +
		"headcount status shows how many rows are left. Export again after that, or give a longer --wait")
)

// requireWholeSegments returns [errHalfChanged] if a snapshot is from the middle of a change to a large segment: NOT would
// let users through who are in both the old list and the new one. If the role may not know, it says so to out.
func requireWholeSegments(ctx context.Context, tx pgx.Tx, titles []string, out io.Writer) error {
	exists, granted, err := pglayout.Privilege(ctx, tx, "SELECT")
	if exists && !granted {
		fmt.Fprintln(out, "warning: if a large segment is being emptied or replaced, only a part of it is read: to have that checked, grant SELECT on headcount_cursor to this role")
	}
	if err != nil || !granted {
		return err
	}
	last, err := pglayout.LastIncarnation(ctx, tx)
	if err != nil {
		return err
	}
	has, err := pglayout.ReadCopy(ctx, tx, last)
	if has.HalfChanged {
		return errHalfChanged
	}
	if err != nil {
		return err
	}
	return memberlists.RequireWhole(ctx, tx, titles)
}

// mayConcern reports whether a finding names one of the segments, or does not name all that it is about.
func mayConcern(f client.Finding, titles []string) bool {
	if f.MoreSegments || len(f.Segments) == 0 {
		return true
	}
	return slices.ContainsFunc(titles, func(title string) bool { return slices.Contains(f.Segments, title) })
}

// adviceOn completes an error of a request that the cluster did not get, or did not allow.
func adviceOn(err error) string {
	if p, ok := errors.AsType[*client.Problem](err); ok && (p.Status == http.StatusUnauthorized || p.Status == http.StatusForbidden) {
		return "; export needs the roles read and monitor, and a proxy that forwards /cluster; or " + adviceNoWait
	}
	if _, ok := errors.AsType[unreached](err); ok {
		return "; check --url, or " + adviceNoWait
	}
	return ""
}

// unreached is the error of the first request to the cluster.
type unreached struct{ error }

func (e unreached) Unwrap() error { return e.error }

// followPostgres takes the time from PostgreSQL.
func (m *members) followPostgres(ctx context.Context) error {
	var now int64
	m.view = memberlists.View{BucketSeconds: 1, Now: func() int64 { return now }}
	err := pgread.Snapshot(ctx, m.database, time.UTC, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, `SELECT floor(date_part('epoch', now()))::bigint`, pgx.QueryExecModeExec).Scan(&now)
	})
	if err != nil {
		return fmt.Errorf("reading the time of PostgreSQL: %w", err)
	}
	return nil
}

// emptySegments returns the titles of the expression that have no members in PostgreSQL.
func (m *members) emptySegments(ctx context.Context, tx pgx.Tx) (titles []string, err error) {
	for _, title := range m.expression.Titles {
		var has bool
		err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM users WHERE segment = $1 AND expired_segment > now())`, pgx.QueryExecModeExec, title).Scan(&has)
		if err != nil {
			return nil, fmt.Errorf("looking for members of %q: %w", title, err)
		} else if !has {
			titles = append(titles, title)
		}
	}
	return titles, nil
}

// followReplacements is [members.followCluster], and once more if a segment was replaced during that wait. Otherwise the
// export could fail for a replacement that its snapshot has.
func (m *members) followReplacements(ctx context.Context, deadline time.Time) (client.Audience, error) {
	expected, err := m.followCluster(ctx, deadline)
	if err != nil {
		return expected, err
	}
	if replaced, err := m.memory.Replaced(ctx); !replaced {
		return expected, err
	}
	return m.followCluster(ctx, deadline)
}

// followCluster waits for the copy, and takes the sizes of the segments and the time from the cluster. It returns the
// cluster's own count.
func (m *members) followCluster(ctx context.Context, deadline time.Time) (expected client.Audience, _ error) {
	status, err := m.headcount.Cluster(ctx)
	switch {
	case err != nil:
		return expected, unreached{err}
	case status.Cluster.BucketWidthSeconds <= 0:
		return expected, errors.New("the node is in no cluster yet: ask another, or wait until it is ready")
	case !status.Postgres.Configured:
		return expected, errors.New("the cluster copies its users to no PostgreSQL: check --url, or " + adviceNoWait)
	}
	m.view.BucketSeconds = status.Cluster.BucketWidthSeconds
	m.doubts = slices.DeleteFunc(status.Findings, func(f client.Finding) bool {
		return !slices.Contains([]finding.Code{finding.PostgresDiffers, finding.PostgresGap, finding.ResyncNeeded, finding.SegmentIncomplete}, finding.Code(f.Code))
	})
	for _, f := range m.doubts {
		if f.Code == string(finding.SegmentIncomplete) && mayConcern(f, m.expression.Titles) {
			return expected, fmt.Errorf("%s: %s", f.Message, f.Advice)
		}
	}

	m.memory = newMemory(m.headcount, m.expression)
	m.view.Memory = m.memory
	if _, err := m.memory.Replaced(ctx); err != nil {
		return expected, err
	}

	whole := time.Now() // the copy will have all earlier writes

	// After a linearizable read, some replica of each shard has applied every acknowledged write.
	counts, err := m.headcount.Counts(ctx, client.Linearizable())
	if err != nil {
		return expected, err
	}
	m.view.Sizes = make(map[string]int64, len(counts))
	for _, c := range counts {
		m.view.Sizes[c.Title] = int64(c.UsersCount)
	}
	if err := m.waitForCopy(ctx, len(status.Nodes), deadline); err != nil {
		return expected, err
	}
	if expected, err = m.headcount.Audience(ctx, m.expression.String(), client.Linearizable()); err != nil {
		return expected, err
	}
	// The first point of a forecast is at the cluster's time, which may differ from the clock of every machine.
	forecast, err := m.headcount.Forecast(ctx, m.expression.Titles[0])
	if err != nil {
		return expected, err
	}
	if len(forecast.Points) == 0 {
		return expected, errors.New("the node's reply lacks the cluster's time: check --url")
	}
	asked := time.Now()
	m.view.Now = func() int64 { return int64(forecast.Points[0].At) + int64(time.Since(asked)/time.Second) }
	m.view.At = m.view.Now() - int64(time.Since(whole)/time.Second)
	return expected, nil
}

// waitForCopy waits until PostgreSQL has what any replica has applied by now.
func (m *members) waitForCopy(ctx context.Context, nodes int, deadline time.Time) error {
	if nodes > 1 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(statusAgeMax):
		}
	}
	whole, err := pgread.AwaitCopy(ctx, m.headcount, m.database, deadline)
	if err == nil && !whole {
		return errNotCaughtUp
	}
	return err
}

// write returns how many users there were.
func (o AudienceOptions) write(ctx context.Context, m *members, tx pgx.Tx, to io.Writer) (n int, err error) {
	encoder := lineEncoder(to)
	write := func(user client.Membership) error { return encoder.Encode(lineOf(user)) }
	if o.CSV {
		row, err := beginCSV(to, o.ForSpreadsheets, source.AudienceColumns...)
		if err != nil {
			return 0, err
		}
		write = func(user client.Membership) error { return row(user.Expiry, user.ID) }
	}
	err = memberlists.Each(ctx, tx, m.expression, m.view, func(id []byte, until int64) error {
		n++
		return write(client.Membership{ID: string(id), Expiry: client.UnixSeconds(until)})
	})
	return n, err
}
