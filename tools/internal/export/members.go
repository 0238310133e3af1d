package export

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/pglayout"
)

// The query of [members.read] is made of constant texts, and the expression is evaluated here, user by user. So no
// title becomes SQL, and the cost of a row does not grow with the expression.
const (
	// membersSelect also says whether a row may have expired before it arrived. It takes only the row's age from
	// PostgreSQL's clock.
	membersSelect = `SELECT id, segment, ceil(date_part('epoch', expired_segment))::bigint,
	date_part('epoch', expired_segment) <= $3::bigint + date_part('epoch', updated_at - now())
FROM users WHERE segment = ANY($1::text[]) AND `

	// membersOfCover lets PostgreSQL read a small segment, and look its users up in large ones by the primary key.
	membersOfCover = ` AND id IN (SELECT id FROM users WHERE segment = ANY($4::text[]) AND %s)`

	// arrivalSlack is in seconds. It allows for the time between reading the cluster's clock and PostgreSQL's.
	arrivalSlack = 5
)

// members reads the users of an audience from PostgreSQL, as the cluster counts them.
type members struct {
	expression audience.Expr
	database   *pgx.Conn
	headcount  *client.Client   // nil: PostgreSQL alone decides
	sizes      map[string]int64 // of the segments, as far as they are known

	bucketSeconds int64
	now           int64     // Unix seconds
	nowAt         time.Time // when now was read, by this machine's clock
}

// member is a user of an audience, in the form of a record without a segment.
type member struct {
	ID    string             `json:"ID"`
	Until client.UnixSeconds `json:"expiredSegment"`
}

// query selects the memberships that count at m.now, in the expression's segments, of all who may be in the audience.
func (m *members) query(table pglayout.State) (sql string, args []any) {
	live := table.Unexpired(`to_timestamp($2)`)
	sql = membersSelect + live
	bucketBegan := m.now - m.now%m.bucketSeconds
	args = []any{m.expression.Titles, bucketBegan, m.now + arrivalSlack}
	cover := m.expression.Cover(func(title string) int64 { return m.sizes[title] })
	if len(cover) != len(m.expression.Titles) {
		sql, args = sql+fmt.Sprintf(membersOfCover, live), append(args, cover)
	}
	return sql + ` ORDER BY id`, args
}

// read calls take for each user, in the order of their IDs. It holds one user at a time.
func (m *members) read(ctx context.Context, tx pgx.Tx, take func(member) error) error {
	numbers := make(map[string]int, len(m.expression.Titles))
	for i, title := range m.expression.Titles {
		numbers[title] = i
	}
	user := holdings{expiries: make([]int64, len(numbers))}
	finish := func() error {
		defer user.clear()
		if until, ok := user.until(m.expression.Root); ok {
			return take(member{user.id, client.UnixSeconds(until)})
		}
		return nil
	}
	err := m.eachMembership(ctx, tx, func(id, title string, expiry int64) error {
		if id != user.id {
			if err := finish(); err != nil {
				return err
			}
			user.id = id
		}
		user.add(numbers[title], expiry)
		return nil
	})
	if err != nil {
		return err
	}
	return finish()
}

// eachMembership calls take for the rows of [members.query] that the cluster counts.
func (m *members) eachMembership(ctx context.Context, tx pgx.Tx, take func(id, title string, expiry int64) error) error {
	table, err := pglayout.Read(ctx, tx)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	sql, args := m.query(table)
	// Not prepared, so that the plan is made for these titles, and a connection pooler does not matter.
	rows, _ := tx.Query(ctx, sql, append([]any{pgx.QueryExecModeExec}, args...)...) // an error is in the rows too
	defer rows.Close()
	defer stop() // first: Close would read the rest
	var (
		id, title string
		expiry    int64
		late      bool
	)
	for rows.Next() && rows.Scan(&id, &title, &expiry, &late) == nil {
		counts, err := true, error(nil)
		if late {
			counts, err = m.counts(ctx, id, title, expiry)
		}
		if counts && err == nil {
			err = take(id, title, expiry)
		}
		if err != nil {
			return err
		}
	}
	if err := rows.Err(); err != nil {
		return fmt.Errorf("reading the table: %w", err)
	}
	return nil
}

// counts decides about a membership that reached PostgreSQL after its expiry, in a bucket that has not ended. If
// the copy was late, it counts. If it had expired when it was written, it never did. Only the cluster knows which.
func (m *members) counts(ctx context.Context, id, title string, expiry int64) (bool, error) {
	if m.headcount == nil {
		return true, nil
	}
	if now := m.now + int64(time.Since(m.nowAt)/time.Second); expiry <= now-now%m.bucketSeconds {
		return false, nil // its bucket has ended meanwhile, which bounds the time spent on asking
	}
	_, counts, err := m.headcount.Member(ctx, id, title, client.Linearizable())
	return counts, err
}

// holdings are the memberships of one user in the segments of an expression.
type holdings struct {
	id       string
	expiries []int64 // by the number of the title; 0: no member
	ends     []int64 // those that are not 0
}

func (h *holdings) add(title int, expiry int64) {
	h.expiries[title], h.ends = expiry, append(h.ends, expiry)
}

func (h *holdings) clear() {
	clear(h.expiries)
	h.ends = h.ends[:0]
}

// until reports whether the user is among those of a term, and at which expiry that first ends.
func (h *holdings) until(t audience.Term) (end int64, included bool) {
	includedAfter := func(at int64) bool { return t.Includes(func(title int) bool { return h.expiries[title] > at }) }
	if !includedAfter(0) {
		return 0, false
	}
	slices.Sort(h.ends)
	// There is one, because no audience includes users who are in none of its segments.
	return h.ends[slices.IndexFunc(h.ends, func(at int64) bool { return !includedAfter(at) })], true
}
