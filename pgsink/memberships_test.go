package pgsink

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/draft"
)

// membership is a key of the model; its value is the expiry in Unix seconds.
type membership struct{ id, segment string }

// memberships is the model: what PostgreSQL must hold.
type memberships map[membership]int64

func (m memberships) apply(rows []fsm.Record) {
	for _, row := range rows {
		key := membership{string(row.ID), string(row.Segment)}
		switch row.Op {
		case fsm.OpPut:
			if held, ok := m[key]; !ok || row.Expiry > held {
				m[key] = row.Expiry
			}
		case fsm.OpDelete:
			delete(m, key)
		case fsm.OpErase, fsm.OpSuppress:
			maps.DeleteFunc(m, func(k membership, _ int64) bool { return k.id == key.id })
		case fsm.OpEmpty, fsm.OpReplace:
			maps.DeleteFunc(m, func(k membership, _ int64) bool { return k.segment == key.segment })
		}
		if row.Op == fsm.OpReplace {
			for k, expiry := range maps.Clone(m) {
				if k.segment == string(row.With) {
					delete(m, k)
					m[membership{k.id, key.segment}] = expiry
				}
			}
		}
	}
}

// usersTable reads what PostgreSQL holds, to the second and with the chunks of drafts; a fraction fails the test.
func usersTable(t *testing.T, url string) memberships {
	t.Helper()
	conn := connect(t, url)
	defer func() { _ = conn.Close(t.Context()) }()
	sql := `SELECT id, segment, extract(epoch FROM expired_segment)::text FROM users`
	if query[bool](t, url, `SELECT to_regclass('headcount_drafts') IS NOT NULL`) {
		sql += ` UNION ALL SELECT id, segment, expiry::text FROM ` + sqlChunked + ` WHERE NOT ` + sqlHasLeft
	}
	rows, err := conn.Query(soon(t), sql)
	if err != nil {
		t.Fatal(err)
	}
	held := memberships{}
	var id, segment, expiry string
	_, err = pgx.ForEachRow(rows, []any{&id, &segment, &expiry}, func() error {
		var seconds int64
		whole, fraction, _ := strings.Cut(expiry, ".")
		if _, err := fmt.Sscan(whole, &seconds); err != nil {
			return err
		}
		if strings.Trim(fraction, "0") != "" {
			return fmt.Errorf("expiry %s is not whole seconds", expiry)
		}
		held[membership{id, segment}] = max(held[membership{id, segment}], seconds)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return held
}

func requireEqual(t *testing.T, got, want memberships) {
	t.Helper()
	if maps.Equal(got, want) {
		return
	}
	for key, expiry := range want {
		if held, ok := got[key]; !ok || held != expiry {
			t.Errorf("%v: PostgreSQL has %d (%v), want %d", key, held, ok, expiry)
		}
	}
	for key := range got {
		if _, ok := want[key]; !ok {
			t.Errorf("%v: PostgreSQL has it, and should not", key)
		}
	}
	t.FailNow()
}

// randomEntry is of a log in which some entries change whole segments.
func randomEntry(draw *rand.Rand, count int) []fsm.Record {
	rows := randomRows(draw, count)
	for draw.IntN(12) == 0 {
		title, with := draw.IntN(4), 1+draw.IntN(3)
		change := empty(segmentName(title))
		if draw.IntN(2) == 0 {
			change = replace(segmentName(title), segmentName((title+with)%4))
		}
		rows = slices.Insert(rows, draw.IntN(len(rows)+1), change)
	}
	return rows
}

// testDraft is the title of one.
var testDraft = draft.ID{}.Title("list")

func segmentName(i int) string {
	if i == 3 {
		return testDraft
	}
	return fmt.Sprintf("сегмент-%d", i)
}

// randomRows draws from few names, so that rows meet.
func randomRows(draw *rand.Rand, count int) []fsm.Record {
	rows := make([]fsm.Record, count)
	for i := range rows {
		id, segment := fmt.Sprintf("user-%d", draw.IntN(12)), segmentName(draw.IntN(4))
		switch p := draw.IntN(20); {
		case p == 0:
			if rows[i] = erase(id); draw.IntN(2) == 0 {
				rows[i] = suppress(id, 1_800_000_000+draw.Int64N(1000))
			}
		case p < 5:
			rows[i] = end(id, segment)
		default:
			rows[i] = put(id, segment, 1_700_000_000+draw.Int64N(1000))
		}
	}
	return rows
}

func put(id, segment string, expiry int64) fsm.Record {
	return fsm.Record{Op: fsm.OpPut, ID: []byte(id), Segment: []byte(segment), Expiry: expiry}
}

func end(id, segment string) fsm.Record {
	return fsm.Record{Op: fsm.OpDelete, ID: []byte(id), Segment: []byte(segment)}
}

func empty(segment string) fsm.Record {
	return fsm.Record{Op: fsm.OpEmpty, Segment: []byte(segment)}
}

func replace(segment, with string) fsm.Record {
	return fsm.Record{Op: fsm.OpReplace, Segment: []byte(segment), With: []byte(with)}
}

func erase(id string) fsm.Record { return fsm.Record{Op: fsm.OpErase, ID: []byte(id)} }

// outboxBatch is what an outbox gives of an entry with these rows.
func outboxBatch(index uint64, rows []fsm.Record) fsm.OutboxBatch {
	var records []byte
	for _, row := range rows {
		records = fsm.AppendRecord(records, row)
	}
	return fsm.OutboxBatch{Index: index, Rows: len(rows), Records: [][]byte{records}, Indexes: []uint64{index}}
}

func sortedKeys(m memberships) []membership {
	return slices.SortedFunc(maps.Keys(m), func(a, b membership) int {
		return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.segment, b.segment))
	})
}
