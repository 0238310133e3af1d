package saved

import (
	"headcount/internal/audience"
	"headcount/internal/wire"
)

// Counts are the counts of all audiences of a catalog, in the form that is sent between nodes and stored with ticks. For
// each audience they hold the revisions Created and Defined, the number of users, and the labels of its segments and
// categories that are empty.
type Counts []byte

// Counts encodes the counts of the catalog's audiences. users is indexed like Terms, and sizes like the operands of Named.
func (c *Catalog) Counts(users, sizes []int64) (counts Counts) {
	for i, a := range c.Audiences {
		var empty []byte
		for _, o := range a.Expr.Operands {
			if o.Kind != audience.Sample && sizes[c.numbers[o]] == 0 {
				empty = wire.AppendText(empty, o.Label())
			}
		}
		counts = wire.AppendText(wire.Append(counts, a.Created, a.Defined, uint64(users[i])), empty)
	}
	return counts
}

// Of returns the count of the audience that was created in the given revision. defined is the revision of the expression
// that was counted, or 0 if the audience is missing.
func (counts Counts) Of(created uint64) (c Count, defined uint64) {
	for r := (wire.Reader{Rest: counts}); len(r.Rest) > 0; {
		if its, defined, users, empty := r.Number(), r.Number(), r.Number(), r.Bytes(); its == created {
			return newCount(users, empty), defined
		}
	}
	return c, 0
}

// ByExpression returns all counts, by the revision Defined.
func (counts Counts) ByExpression() map[uint64]Count {
	all := map[uint64]Count{}
	for r := (wire.Reader{Rest: counts}); len(r.Rest) > 0; {
		_, defined, users, empty := r.Number(), r.Number(), r.Number(), r.Bytes()
		all[defined] = newCount(users, empty)
	}
	return all
}

func newCount(users uint64, empty []byte) Count {
	c := Count{Users: int64(users)}
	for r := (wire.Reader{Rest: empty}); len(r.Rest) > 0; {
		c.Empty = append(c.Empty, r.Text())
	}
	return c
}

// Note encodes counts and the instant at which they were taken, for storing with a tick.
func Note(asOf int64, counts Counts) []byte {
	return append(wire.Append(nil, uint64(asOf)), counts...)
}

// ReadNote decodes what [Note] returns. An empty note has the instant 0.
func ReadNote(note []byte) (asOf int64, counts Counts) {
	r := wire.Reader{Rest: note}
	asOf = int64(r.Number())
	return asOf, r.Rest
}
