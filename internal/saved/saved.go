// Package saved describes audiences that have a name: their definitions, counts and history. docs/design/SAVED_AUDIENCES.md
// says how they are kept and counted.
package saved

// The bounds of definitions. The last four are for all audiences together: they limit the cluster's document, and
// the work and the memory of a pass.
const (
	AudiencesMax        = 1000
	DescriptionBytesMax = 1024
	ExpressionBytesMax  = 64 << 10
	BytesMax            = 512 << 10 // of names, expressions and descriptions, as JSON
	TitlesMax           = 20_000    // a title counts each time that it is named
	SegmentsMax         = 5000      // distinct titles; here too, a category or a sample counts as one
	SamplesMax          = 256       // distinct samples: a pass hashes every user for each
)

// Definition is a saved audience, as the cluster's document has it.
type Definition struct {
	Name        string `json:"name"` // by the rules for a title
	Q           string `json:"q"`    // as it was written
	Description string `json:"description,omitempty"`
	UpdatedAt   int64  `json:"updatedAt"` // Unix seconds

	// Revisions of the document. None of them is used for another audience, not even for a later one of this name.
	Created  uint64 `json:"created"`
	Defined  uint64 `json:"defined"`  // when the expression last changed
	Revision uint64 `json:"revision"` // when anything last changed: the entity tag
}

// Count is the size of a saved audience.
type Count struct {
	Users int64
	Empty []string // the labels of the segments and categories without members, in the order of the expression
	AsOf  int64    // Unix seconds: it has every write that was acknowledged before
}

// LateSecondsMax is for how long after a tick its counts may still be taken.
const LateSecondsMax = 600

// History is the sizes of a saved audience at ticks, the oldest first.
type History struct {
	Points []Point
	Gaps   []int64 // the ticks after its first point at which it was not counted
}

// Point is the count of a tick.
type Point struct {
	At int64 // the scheduled instant, in Unix seconds
	Count
	Defined uint64 // the revision of the expression that was counted
	Changed bool   // the point before it was counted by another expression
}
