package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/finding"
	"headcount/pg/memberlists"
	"headcount/tools/pgread"
)

// statusAgeMax is how old a node's status of another node may be.
const statusAgeMax = 3 * time.Second

// followReplacements is [exporter.followCluster], and once more if a segment was replaced during that wait. Otherwise the
// export could fail for a replacement that its snapshot has.
func (x *exporter) followReplacements(ctx context.Context, deadline time.Time) error {
	if err := x.followCluster(ctx, deadline); err != nil || x.isWholeTable() {
		return err
	}
	if replaced, err := x.memory.Replaced(ctx); !replaced {
		return err
	}
	return x.followCluster(ctx, deadline)
}

// followCluster waits for the copy, and takes the sizes of the segments and the time from the cluster.
func (x *exporter) followCluster(ctx context.Context, deadline time.Time) error {
	status, err := x.headcount.Cluster(ctx)
	switch {
	case err != nil:
		return unreached{err}
	case status.Cluster.BucketWidthSeconds <= 0:
		return errors.New("the node is in no cluster yet: ask another, or wait until it is ready")
	case !status.Postgres.Configured:
		return errors.New("the cluster copies its users to no PostgreSQL: check --url, or " + adviceNoWait)
	}
	x.view, x.doubt = memberlists.View{BucketSeconds: status.Cluster.BucketWidthSeconds}, nil
	if err := x.checkFindings(status.Findings); err != nil {
		return err
	}
	title, err := x.readSizes(ctx)
	if err != nil {
		return err
	}
	asked := x.query.Expr
	if x.isWholeTable() {
		asked = audience.OfSegment(title)
	}
	x.memory = newMemory(x.headcount, status.Cluster.Incarnation, asked)
	x.view.Memory, x.view.Auditor = x.memory, x.memory

	whole := time.Now() // the copy will have all earlier writes

	if _, err := x.memory.Replaced(ctx); err != nil { // for a version with all acknowledged writes
		return err
	}
	x.memory.copied = x.memory.version
	if err := x.admit(x.waitForCopy(ctx, deadline)); err != nil {
		return err
	}
	// The first point of a forecast is at the cluster's time, which may differ from the clock of every machine.
	forecast, err := x.headcount.Forecast(ctx, title)
	if err != nil {
		return err
	}
	if len(forecast.Points) == 0 {
		return errors.New("the node's reply lacks the cluster's time: check --url")
	}
	answered := time.Now()
	x.view.Now = func() int64 { return int64(forecast.Points[0].At) + int64(time.Since(answered)/time.Second) }
	x.view.At = x.view.Now() - int64(time.Since(whole)/time.Second)
	return nil
}

// readSizes counts all segments. It returns a title that the token covers, for the requests that need any.
func (x *exporter) readSizes(ctx context.Context) (title string, _ error) {
	counts, err := x.headcount.Counts(ctx, client.Linearizable())
	if err != nil {
		return "", err
	}
	title, x.view.Sizes = "any", make(map[string]int64, len(counts))
	for _, c := range counts {
		title, x.view.Sizes[c.Title] = c.Title, int64(c.UsersCount)
	}
	if prefixes := x.query.Expr.Operands.Names(audience.Category); len(counts) == 0 && prefixes != nil {
		title = cmp.Or(prefixes[0], title)
	}
	for _, title = range x.query.Expr.Operands.Names(audience.Segment) {
		if x.view.Sizes[title] == 0 {
			_, _ = x.headcount.Count(ctx, title) // for the node's warning, which knows the names of saved audiences
		}
	}
	return title, x.noteEmpty(func(o audience.Operand) bool { return o.SizeIn(x.view.Sizes) > 0 })
}

// checkFindings refuses what a node refuses of a list, by the findings that describe the same state.
func (x *exporter) checkFindings(findings []client.Finding) error {
	doubts := map[finding.Code]error{
		finding.PostgresDiffers: memberlists.ErrDiffers, finding.PostgresGap: memberlists.ErrGap,
	}
	for _, f := range findings {
		if !x.isWholeTable() && !mayConcern(f, x.query.Expr.Operands) {
			continue
		}
		if code := finding.Code(f.Code); code == finding.SegmentIncomplete || code == finding.ResyncNeeded {
			return fmt.Errorf("%s: %s", f.Message, f.Advice)
		}
		if err := x.admit(doubts[finding.Code(f.Code)]); err != nil {
			return err
		}
	}
	return nil
}

// mayConcern reports whether a finding names one of the segments, or does not name all that it is about.
func mayConcern(f client.Finding, operands audience.Operands) bool {
	if f.MoreSegments || len(f.Segments) == 0 {
		return true
	}
	return slices.ContainsFunc(f.Segments, operands.Concern)
}

func (x *exporter) concerns(title string) bool {
	return x.isWholeTable() || x.query.Expr.Operands.Match(title)
}

// checkCopy asks a node whether PostgreSQL has taken all the writes that the export has waited for. Findings come too late for that.
func (x *exporter) checkCopy(ctx context.Context) error {
	progress, err := x.headcount.CopyProgress(ctx, client.AtLeast(x.memory.copied))
	switch {
	case err != nil:
		return err
	case progress.Stage != client.CopyDone && progress.Stage != client.CopyOff:
		return memberlists.Lacking("a node finds the copy %s: see headcount status", progress.Stage)
	}
	for _, q := range progress.Quarantined {
		// Memory keeps out a user whose erasure was refused, except for the rows that have expired.
		if q.Segment == "" && x.All || q.Segment != "" && x.concerns(q.Segment) {
			return memberlists.ErrQuarantine
		}
	}
	return nil
}

// waitForCopy waits until PostgreSQL has the writes that were acknowledged before the export's first linearizable read.
func (x *exporter) waitForCopy(ctx context.Context, deadline time.Time) error {
	if soonest := time.Now().Add(statusAgeMax); deadline.Before(soonest) {
		deadline = soonest // or a copy that has caught up could seem late
	}
	whole, err := pgread.AwaitCopy(ctx, x.headcount, x.database, x.memory.copied, deadline)
	if err == nil && !whole {
		return memberlists.Lacking("give a longer --wait than %s, and see headcount status", x.Wait)
	}
	return err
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
