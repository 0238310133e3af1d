package pgurl_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"headcount/internal/record"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pgurl"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

func transact(t *testing.T, do func(pgx.Tx) error) error {
	return pgtest.OpenPool(t, pgtest.ServerURL()).Transact(pgtest.Soon(t), pgurl.Tx{Guard: `SELECT`}, do)
}

func TestExpiriesAreRoundedUpWithinTheirRange(t *testing.T) {
	const sql = `SELECT unnest('{-infinity, 1960-01-01Z, 1999-12-31 23:59:58.5Z, 2028-01-01Z, 2028-01-01 00:00:00.000001Z, 20000-01-01Z, infinity}'::timestamptz[])`
	var got []int64
	err := transact(t, func(tx pgx.Tx) error {
		_, err := pgurl.EachBinaryRow(t.Context(), tx, sql, func(values [][]byte) error {
			got = append(got, pgurl.ExpiryOf(values[0]))
			return nil
		})
		return err
	})
	if want := []int64{0, 0, 946684799, 1830297600, 1830297601, record.Never, record.Never}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%v (%v), want %v", got, err, want)
	}
}

func TestArraysComeBackAsTheyWereSent(t *testing.T) {
	for _, texts := range [][]string{nil, {}, {"", "NULL", `{"\`, "зоя"}} {
		var got []string
		var numbers []int64
		var isNull bool
		err := transact(t, func(tx pgx.Tx) error {
			if err := tx.QueryRow(t.Context(), `SELECT $1::text[] IS NULL, $2::bigint[]`, texts, []int64{-1, 1 << 62}).Scan(&isNull, &numbers); err != nil {
				return err
			}
			return pgurl.LargeQuery{SQL: `SELECT $1::text[]`, Arguments: []any{texts}, FetchRows: 1}.EachBinaryRow(t.Context(), tx, func(values [][]byte) error {
				for _, element := range pgurl.AppendElements(nil, values[0]) {
					got = append(got, string(element))
				}
				return nil
			})
		})
		if err != nil || !slices.Equal(got, texts) || isNull != (texts == nil) || !slices.Equal(numbers, []int64{-1, 1 << 62}) {
			t.Errorf("%#v has become %q (NULL: %t), beside %v: %v", texts, got, isNull, numbers, err)
		}
	}
}

func TestALargeQueryGivesEachRowOnce(t *testing.T) {
	stop := errors.New("stop")
	for rows, want := range map[int]error{0: nil, 9: nil, 10: nil, 11: nil, 30: nil, 100_000: stop} {
		query := pgurl.LargeQuery{SQL: `SELECT n::text, '', NULL FROM generate_series(1, $1::integer) AS n`, Arguments: []any{rows}, FetchRows: 10}
		visited := 0
		err := transact(t, func(tx pgx.Tx) error {
			return query.EachBinaryRow(t.Context(), tx, func(values [][]byte) error {
				if visited++; string(values[0]) != fmt.Sprint(visited) || values[1] == nil || values[2] != nil {
					t.Errorf("row %d is %q", visited, values)
				}
				return map[int]error{35: stop}[visited]
			})
		})
		if !errors.Is(err, want) || visited != min(rows, 35) {
			t.Errorf("%d of %d rows were visited: %v", visited, rows, err)
		}
	}
}
