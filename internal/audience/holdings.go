package audience

// Holdings says which of an expression's operands each user of a batch is in, and whether that lasts beyond some instant. Users
// are numbered by their position in the batch, and operands as in [Expr.Operands].
type Holdings struct {
	Operands int    `codec:"Titles"`
	Bits     []byte // two for each user and operand
}

// NewHoldings returns holdings in which nobody is a member.
func NewHoldings(users, operands int) Holdings {
	return Holdings{operands, make([]byte, users*rowBytes(operands))}
}

func rowBytes(operands int) int { return (operands + 3) / 4 }

// Row returns the bits of one user, which share no byte with another's.
func (h Holdings) Row(user int) []byte {
	size := rowBytes(h.Operands)
	return h.Bits[user*size:][:size]
}

const isMember, isLasting = 1, 2

// Add makes a user a member. In a category, it is enough that one membership lasts.
func (h Holdings) Add(user, operand int, lasts bool) {
	bits := byte(isMember)
	if lasts {
		bits |= isLasting
	}
	h.Row(user)[operand/4] |= bits << (operand % 4 * 2)
}

func (h Holdings) bits(user, operand int) byte { return h.Row(user)[operand/4] >> (operand % 4 * 2) }

// Has reports whether a user is a member.
func (h Holdings) Has(user, operand int) bool { return h.bits(user, operand)&isMember != 0 }

// Lasts reports whether the user is still a member after the instant.
func (h Holdings) Lasts(user, operand int) bool { return h.bits(user, operand)&isLasting != 0 }

// Pending holds a segment's size, and counts the writes to the segment that a PostgreSQL snapshot lacks. These counts bound
// the difference between the segment in memory and in the snapshot. For a category, it holds the sums of its segments.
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
