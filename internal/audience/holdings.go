package audience

// Holdings says which of an expression's segments each user of a batch is in, and which of those memberships last beyond
// some instant. Users are numbered by their position in the batch, and titles as in [Expr.Titles].
type Holdings struct {
	Titles int
	Bits   []byte // two for each user and title
}

// NewHoldings returns holdings in which nobody is a member.
func NewHoldings(users, titles int) Holdings {
	return Holdings{titles, make([]byte, users*rowBytes(titles))}
}

func rowBytes(titles int) int { return (titles + 3) / 4 }

// Row returns the bits of one user, which share no byte with another's.
func (h Holdings) Row(user int) []byte {
	size := rowBytes(h.Titles)
	return h.Bits[user*size:][:size]
}

const isMember, isLasting = 1, 2

// Add makes a user a member.
func (h Holdings) Add(user, title int, lasts bool) {
	bits := byte(isMember)
	if lasts {
		bits |= isLasting
	}
	h.Row(user)[title/4] |= bits << (title % 4 * 2)
}

func (h Holdings) bits(user, title int) byte { return h.Row(user)[title/4] >> (title % 4 * 2) }

// Has reports whether a user is a member.
func (h Holdings) Has(user, title int) bool { return h.bits(user, title)&isMember != 0 }

// Lasts reports whether the user's membership lasts beyond the instant.
func (h Holdings) Lasts(user, title int) bool { return h.bits(user, title)&isLasting != 0 }

// Pending holds a segment's size, and counts the writes to the segment that a PostgreSQL snapshot lacks. These counts bound
// the difference between the segment in memory and in the snapshot.
type Pending struct {
	Members   int64
	Additions int64 // with renewals
	Removals  int64 // with the erasures of any users
	Rewritten bool  // the segment was emptied or replaced
}

// Add adds the figures of another shard.
func (p *Pending) Add(other Pending) {
	p.Members += other.Members
	p.Additions += other.Additions
	p.Removals += other.Removals
	p.Rewritten = p.Rewritten || other.Rewritten
}
