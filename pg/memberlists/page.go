package memberlists

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// patienceMin keeps a busy server from changing plans where both are quick.
const patienceMin = 100 * time.Millisecond

var errSlow = errors.New("the query plan has exceeded its time limit")

// page fills a list, and audits it.
func (s *selection) page(ctx context.Context, l *List) error {
	if err := s.search(ctx, l); err != nil {
		return err
	}
	return l.admit(s.audit(ctx))
}

// search fills a list. The plan for a page is a bet: the members may lie together far ahead in the primary key, none may
// be left, or the expression may turn nearly all away. So it gets as long as the plan for all users would take, which
// then goes on from there.
func (s *selection) search(ctx context.Context, l *List) error {
	quick, sure := s.planPage(), s.planAll()
	if len(quick.walked) == 0 && quick.lookUp == sure.lookUp {
		return s.fill(ctx, l, sure, pageMax)
	}
	patience := min(max(sure.cost, patienceMin), pageMax)
	_, err := s.tx.Exec(ctx, fmt.Sprintf(`SAVEPOINT quick; SET LOCAL statement_timeout = %d`, patience.Milliseconds()))
	if err == nil {
		err = s.fill(ctx, l, quick, patience)
	}
	if err != nil && !isSlow(err) {
		return err
	}
	found := err == nil
	if found && (!s.exhausted || s.After == "") {
		return nil // the audit counts no rows, so the timeout may stay
	}
	for err = errSlow; isSlow(err); { // the timeout holds for this statement too
		_, err = s.tx.Exec(ctx, `ROLLBACK TO quick`)
	}
	if err != nil || found {
		return err
	}
	return s.fill(ctx, l, sure, pageMax)
}

// fill adds users until the list is full and it is known whether there are more.
func (s *selection) fill(ctx context.Context, l *List, p plan, patience time.Duration) error {
	began := time.Now()
	c, err := s.open(ctx, p)
	// One more user shows that there are more, and one more row that this user is complete.
	for rows := s.Limit + 2; err == nil && !s.exhausted && !l.More; rows = min(2*rows, fetchRowsMax) {
		if time.Since(began) > patience {
			return errSlow
		}
		err = c.fetch(ctx, rows, func(id []byte, _ int64) error {
			if l.More = len(l.IDs) == s.Limit; !l.More {
				l.IDs = append(l.IDs, string(id))
			}
			return nil
		})
	}
	return err
}

// Values of SQLSTATE.
const (
	queryCanceled  = "57014"
	undefinedTable = "42P01"
)

func isSlow(err error) bool { return errors.Is(err, errSlow) || hasState(err, queryCanceled) }

func hasState(err error, state string) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refusal.Code == state
}
