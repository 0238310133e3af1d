package pgurl

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/jackc/pgx/v5"

	"headcount/internal/record"
)

// EachBinaryRow calls visit with the values of each row of a query, in PostgreSQL's binary format, and returns the number of rows. That is
// several times as fast as scanning them. The values are valid only during the call. It prepares no statement, so it works through
// a connection pooler.
//
// After an error of visit, the connection cannot be used again.
func EachBinaryRow(ctx context.Context, tx pgx.Tx, sql string, visit func(values [][]byte) error) (count int, err error) {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	rows := tx.Conn().PgConn().ExecParams(ctx, sql, nil, nil, nil, []int16{pgx.BinaryFormatCode})
	for ; err == nil && rows.NextRow(); count++ {
		err = visit(rows.Values())
	}
	if err != nil {
		abandon() // or Close would read the rest
	}
	_, unread := rows.Close()
	return count, cmp.Or(err, unread)
}

// AppendElements appends the values of an array in the binary format, which has one dimension and no NULL. The array itself may be NULL.
func AppendElements(dst [][]byte, array []byte) [][]byte {
	const headerBytes, lengthBytes = 20, 4
	for rest := array[min(len(array), headerBytes):]; len(rest) > 0; {
		end := lengthBytes + binary.BigEndian.Uint32(rest)
		dst, rest = append(dst, rest[lengthBytes:end]), rest[end:]
	}
	return dst
}

// ExpiryOf converts a timestamptz in the binary format to Unix seconds, rounded up, from 0 to [record.Never]. Another program may have
// written an expiry that has a fraction or is infinite.
func ExpiryOf(value []byte) int64 {
	const epoch, micro = 946_684_800, 1_000_000 // PostgreSQL counts microseconds from the year 2000
	since := int64(binary.BigEndian.Uint64(value))
	seconds := epoch + since/micro
	if since%micro > 0 {
		seconds++
	}
	return min(max(seconds, 0), record.Never)
}
