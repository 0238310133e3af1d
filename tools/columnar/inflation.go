package columnar

import "fmt"

// A few bytes can stand for any number of rows, and a dictionary can repeat a long value in each. So the rows and the bytes
// that come out of a file are bounded by its size. Usual files have less than one row for each byte, and consecutive
// numbers in deltas under zstd a few hundred.
const (
	inflationMax = 10_000 // rows or bytes, for each byte of the file
	rowsFree     = 100_000_000
	inflatedFree = 256 << 20

	// cellBytesFree of each cell are not counted, since the bound on rows covers them. Names are no longer.
	cellBytesFree = 256
)

const inflationAdvice = "if you trust it, write it without compression and with the encoding PLAIN, or as CSV"

var errInflates = unreadable(fmt.Sprintf("the Parquet file inflates to more than %d times its size and more than %d MiB: %s",
	inflationMax, inflatedFree>>20, inflationAdvice))

// checkRows refuses a file with more rows than its size accounts for.
func (f *File) checkRows() error {
	if f.rows > max(inflationMax*f.size, rowsFree) {
		return fmt.Errorf("the Parquet file has %d rows in %d bytes, and the limit is %d rows for each byte, or %d rows if that is more: %s",
			f.rows, f.size, inflationMax, rowsFree, inflationAdvice)
	}
	return nil
}

// inflate counts bytes that come out of the file, in any of its columns.
func (f *File) inflate(bytes int64) error {
	if f.inflated += bytes; f.inflated > max(inflationMax*f.size, inflatedFree) {
		return errInflates
	}
	return nil
}
