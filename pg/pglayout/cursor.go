package pglayout

// Cursor is how much of a shard's log the database has. A positive cursor is an index: all entries up to it are there. A negative
// cursor is in the middle of an entry that changes whole segments. It has the entry's index, and in the lowest stepBits how many
// of its steps are done. Because both are in the same number, one compare-and-set fences the steps too, and nodes of the first
// version can use the table meanwhile.
type Cursor int64

const stepBits = 16 // an entry is too small for more steps

// Inside returns the cursor that stands inside an entry, after the given number of its steps.
func Inside(entry uint64, steps int) Cursor { return -Cursor(entry<<stepBits | uint64(steps)) }

// Index returns the log index up to which all entries are in PostgreSQL.
func (c Cursor) Index() uint64 {
	if c < 0 {
		return uint64(-c)>>stepBits - 1
	}
	return uint64(c)
}

// Steps returns how many steps of an entry are done.
func (c Cursor) Steps(entry uint64) int {
	if c < 0 && c.Index()+1 == entry {
		return int(-c & (1<<stepBits - 1))
	}
	return 0
}
