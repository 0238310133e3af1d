package memberlists

import (
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// plan says how to find the rows. No index has a segment's members by ID, because every new membership would pay for
// it. So a segment is either walked, by going through the primary key until the page is full, or it is read whole
// through the index of segments and sorted. PostgreSQL's statistics know only the largest segments, and not the one that
// was imported a minute ago, so the choice is made here.
type plan struct {
	walked, sorted []string      // titles
	lookUp         bool          // these titles only cover the audience: each of their users is looked up in all segments
	cost           time.Duration // of a plan for all users
}

// Roughly what PostgreSQL takes for a row if the table is cached.
const (
	walkCost   = 60 * time.Nanosecond // to pass over it in the primary key
	sortCost   = 3 * time.Microsecond
	lookUpCost = 8 * time.Microsecond
)

func (s *selection) cover() []string {
	return s.Expr.Cover(func(title string) int64 { return s.Sizes[title] })
}

func (s *selection) rowsOf(titles []string) (rows int64) {
	for _, title := range titles {
		rows += s.Sizes[title]
	}
	return rows
}

// planAll returns the cheapest way to the last user. It walks nothing, since that reads the table in random order.
func (s *selection) planAll() plan {
	cover, titles := s.cover(), s.Expr.Titles
	whole := plan{sorted: titles, cost: time.Duration(s.rowsOf(titles)) * sortCost}
	if cost := time.Duration(s.rowsOf(cover)) * (sortCost + time.Duration(len(titles))*lookUpCost); cost < whole.cost {
		return plan{sorted: cover, lookUp: true, cost: cost}
	}
	return whole
}

// planPage returns the cheapest way to a page, if the audience is much of its cover and is spread evenly over the IDs.
func (s *selection) planPage() plan {
	cover := s.cover()
	p := plan{lookUp: len(cover) < len(s.Expr.Titles)}
	span := float64(s.Limit) / float64(s.rowsOf(cover)+1) // the page's fraction of the table
	for _, title := range cover {
		size := float64(s.Sizes[title])
		if fraction := span + 1/(size+1); fraction < 1 && fraction*float64(s.Memberships)*float64(walkCost) < size*float64(sortCost) {
			p.walked = append(p.walked, title)
		} else {
			p.sorted = append(p.sorted, title)
		}
	}
	return p
}

// The query is made of constant texts, and [selection.check] evaluates the expression. So no title becomes SQL.
const (
	// With these settings, ORDER BY id means the primary key, and ORDER BY id || '' the index of segments and a sort.
	sqlForce = `SET LOCAL enable_sort = off; SET LOCAL enable_seqscan = off; SET LOCAL jit = off`

	sqlColumns = `segment, expired_segment::timestamptz`

	// sqlWalk takes one title: before PostgreSQL 17, an ordered scan checks a list of them in the table, not in the index.
	sqlWalk = `(SELECT id, ` + sqlColumns + ` FROM users WHERE segment = (@walked::text[])[%d] AND id > @after::text AND %s ORDER BY 1)`
	sqlSort = `(SELECT id || '' AS id, ` + sqlColumns + ` FROM users WHERE segment = ANY(@sorted::text[]) AND id || '' > @after::text AND %s ORDER BY 1)`

	// sqlSortOnly is sqlSort for a plan that merges nothing. It copies no ID: this collation sorts like that of the primary key, but is another.
	sqlSortOnly = `SELECT id COLLATE "POSIX", ` + sqlColumns + ` FROM users WHERE segment = ANY(@sorted::text[]) AND id COLLATE "POSIX" > @after::text AND %s ORDER BY 1`

	// sqlLookUp says BETWEEN because = would make its ORDER BY void.
	sqlLookUp = `SELECT c.id, held.* FROM (SELECT DISTINCT id FROM (%s) AS found ORDER BY id) AS c, LATERAL (
	SELECT one.* FROM unnest(@titles::text[]) AS title, LATERAL (
		SELECT ` + sqlColumns + ` FROM users WHERE id BETWEEN c.id AND c.id AND segment = title.title AND %s ORDER BY id LIMIT 1
	) AS one OFFSET 0) AS held ORDER BY c.id`

	sqlInCover = ` AND id IN (SELECT id FROM users WHERE segment = ANY(@cover::text[]) AND %s)`
)

// sql selects, by ID, the unexpired memberships in the expression's segments of all who may be in the audience.
func (s *selection) sql(p plan) (string, pgx.NamedArgs) {
	live, cover := s.table.Unexpired(`to_timestamp(@ended::bigint)`), s.cover()
	args := pgx.NamedArgs{
		"titles": s.Expr.Titles, "cover": cover, "walked": p.walked, "sorted": p.sorted, "after": s.lastID,
		"ended": s.At - s.At%s.BucketSeconds,
	}
	if s.Sizes == nil && p.walked == nil && len(cover) < len(s.Expr.Titles) {
		live += fmt.Sprintf(sqlInCover, live)
	}
	if p.walked == nil && !p.lookUp {
		return fmt.Sprintf(sqlSortOnly, live), args
	}
	var parts []string
	for i := range p.walked {
		parts = append(parts, fmt.Sprintf(sqlWalk, i+1, live))
	}
	if len(p.sorted) > 0 {
		parts = append(parts, fmt.Sprintf(sqlSort, live))
	}
	merged := strings.Join(parts, " UNION ALL ")
	if p.lookUp {
		return fmt.Sprintf(sqlLookUp, merged, live), args
	}
	return `SELECT * FROM (` + merged + `) AS found ORDER BY id`, args
}
