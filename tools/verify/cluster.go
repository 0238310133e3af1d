package verify

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/client"
	"headcount/internal/wait"
	"headcount/pg/compare"
	"headcount/tools/dial"
	"headcount/tools/pgread"
)

const (
	// writesApart is how much earlier or later than the cluster another system may get the same write.
	writesApart = time.Second

	// The rounds that a difference must last. The most are longer than a node's status of another node is old.
	roundsOfCopy, roundsOfOther, roundsOfCounts = 2, 3, 6
)

// cluster returns the best way to ask the cluster that it and the token allow, and the rounds that this needs.
func (v *verifier) cluster(ctx context.Context, isCopy bool) (_ compare.Cluster, rounds int, err error) {
	if !v.o.CountsOnly {
		_, err = v.headcount.Census(ctx, nil)
	}
	switch status := statusOf(err); {
	case v.o.CountsOnly:
	case status == http.StatusForbidden || status == http.StatusNotFound || status == http.StatusConflict:
		fmt.Fprintln(v.o.Out, "note: only segments that get no writes for a moment can be compared, because the token lacks the role operate, or the cluster has no copy in PostgreSQL")
	case err != nil:
		return nil, 0, err
	case !isCopy:
		return exact{v, true}, roundsOfOther, nil
	default:
		if err := v.awaitCopy(ctx); err != nil || !v.late { // or a copy that is stuck would be equal
			return exact{v, false}, roundsOfCopy, err
		}
		return nil, 0, fmt.Errorf("the segments %w: %w; give a longer --wait", ErrUndecided, compare.ErrBehind)
	}
	return &counting{v, 5 * time.Second}, roundsOfCounts, nil
}

// awaitCopy sets late. It does not wait again for a copy that was late.
func (v *verifier) awaitCopy(ctx context.Context) error {
	if !v.hasCursors {
		return nil
	}
	deadline := time.Now()
	if !v.late {
		deadline = deadline.Add(v.o.Wait)
	}
	whole, err := pgread.AwaitCopy(ctx, v.headcount, v.database, nil, deadline)
	v.late = !whole
	return err
}

// Expiries implements [compare.Cluster]. It asks for the two halves at once, so that the node works while the command does.
func (v *verifier) Expiries(ctx context.Context, rows []compare.Row, _ bool) ([]int64, error) {
	var halves [2][]int64
	var asking errgroup.Group
	for i, half := range [...][]compare.Row{rows[:len(rows)/2], rows[len(rows)/2:]} {
		asking.Go(func() (err error) {
			halves[i], err = dial.Expiries(ctx, v.headcount, half)
			return err
		})
	}
	if err := asking.Wait(); err != nil {
		return nil, explainPrefix(err)
	}
	return slices.Concat(halves[:]...), nil
}

// exact is a cluster that says which memberships it has written lately.
type exact struct {
	*verifier
	other bool // the table has no cursors, so all that is written around its snapshot is left out
}

func (e exact) Census(ctx context.Context, begin func() ([]uint64, error)) (_ compare.Census, err error) {
	var c client.Census
	if e.other {
		if c, err = e.headcount.Census(ctx, nil); err == nil {
			err = e.awaitCopy(ctx)
		}
		if wait.Pause(ctx, writesApart); err != nil {
			return compare.Census{}, err
		}
	}
	cursors, err := begin()
	if err != nil {
		return compare.Census{}, err
	}
	if e.other {
		cursors = c.Indexes
		wait.Pause(ctx, writesApart)
	}
	if c, err = e.headcount.Census(ctx, cursors); statusOf(err) == http.StatusServiceUnavailable {
		err = fmt.Errorf("%w: %w", compare.ErrBehind, err)
	}
	return compare.Census{At: int64(c.At), BucketSeconds: c.BucketSeconds, Counts: c.Counts, Written: c.Written, Changed: c.Changed, Behind: e.late}, err
}

// counting is a cluster that is asked for its counts before and after a snapshot. Only counts that have not changed decide.
type counting struct {
	*verifier
	ahead time.Duration // of the instant that is counted; doubled while that passes too soon
}

func (k *counting) Census(ctx context.Context, begin func() ([]uint64, error)) (compare.Census, error) {
	width := k.status.Cluster.BucketWidthSeconds
	c := compare.Census{At: (time.Now().Add(k.ahead).Unix()/width + 1) * width, BucketSeconds: width}
	before, err := k.count(ctx, c.At)
	if err == nil {
		err = k.awaitCopy(ctx)
	}
	if err == nil {
		_, err = begin()
	}
	if err == nil && time.Now().Unix()+1 >= c.At { // the cluster has no counts of the past
		k.ahead, err = 2*k.ahead, compare.ErrBehind
	}
	if err == nil {
		c.Counts, err = k.count(ctx, c.At)
	}
	for _, counts := range []map[string]int64{before, c.Counts} {
		for title := range counts {
			if before[title] != c.Counts[title] {
				c.Moving = append(c.Moving, title)
			}
		}
	}
	c.Behind = k.late
	return c, err
}

func (k *counting) count(ctx context.Context, at int64) (map[string]int64, error) {
	counts, err := k.headcount.CountsAt(ctx, client.UnixSeconds(at), client.Linearizable())
	byTitle := make(map[string]int64, len(counts))
	for _, c := range counts {
		byTitle[c.Title] = int64(c.UsersCount)
	}
	return byTitle, err
}
