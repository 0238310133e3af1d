package audience

// Holdings says which of an expression's segments each user of a batch is in. Users are numbered by their position in
// the batch, and titles as in [Expr.Titles].
type Holdings struct {
	Titles int
	Bits   []byte
}

// NewHoldings returns holdings in which nobody is a member.
func NewHoldings(users, titles int) Holdings {
	return Holdings{titles, make([]byte, users*rowBytes(titles))}
}

func rowBytes(titles int) int { return (titles + 7) / 8 }

// Row returns the bits of one user, which share no byte with another's.
func (h Holdings) Row(user int) []byte {
	size := rowBytes(h.Titles)
	return h.Bits[user*size:][:size]
}

// Add makes a user a member.
func (h Holdings) Add(user, title int) { h.Row(user)[title/8] |= 1 << (title % 8) }

// Has reports whether a user is a member.
func (h Holdings) Has(user, title int) bool { return h.Row(user)[title/8]>>(title%8)&1 == 1 }

// Pending is a segment's size, and the writes to it that a snapshot of PostgreSQL lacks. They bound by how much the two
// may differ.
type Pending struct {
	Members   int64
	Additions int64 // with renewals
	Removals  int64 // with the erasures of any users
	Rewritten bool  // it was emptied or replaced
}

// Add adds the figures of another shard.
func (p *Pending) Add(other Pending) {
	p.Members += other.Members
	p.Additions += other.Additions
	p.Removals += other.Removals
	p.Rewritten = p.Rewritten || other.Rewritten
}
