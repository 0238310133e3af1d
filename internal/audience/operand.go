package audience

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headcount/internal/draft"
)

// Kind says what an [Operand] is.
type Kind uint8

// The kinds of operand.
const (
	Segment  Kind = iota // the users of one segment
	Category             // the users of all segments whose titles have a prefix, except drafts
	Sample               // a share of all possible users, which package fsm chooses
)

// WholeShare is the [Operand.Share] of a sample that has everybody.
const WholeShare = 1_000_000

// Operand is a set of users that an expression names.
type Operand struct {
	Kind  Kind
	Name  string // the title, the prefix, or the name of the sample
	Share uint32 // of a sample, in millionths
}

// Titled returns the operand for one segment.
func Titled(title string) Operand { return Operand{Name: title} }

// Matches reports whether the operand stands for the segment with this title.
func (o Operand) Matches(title string) bool {
	if o.Kind == Category {
		return strings.HasPrefix(title, o.Name) && mayBeInCategory(title)
	}
	return o.Kind == Segment && o.Name == title
}

// mayBeInCategory is false for a draft, and for the empty title, which stands for no segment.
func mayBeInCategory(title string) bool { return title != "" && draft.OwnerOf(title) == draft.Nobody }

// Within reports whether a token with this prefix covers every segment that the operand can stand for.
func (o Operand) Within(prefix string) bool {
	switch o.Kind {
	case Segment:
		return draft.Within(o.Name, prefix)
	case Category:
		return strings.HasPrefix(o.Name, prefix)
	}
	return true
}

// SizeIn adds up the sizes of the operand's segments. A user who is in several of them counts for each.
func (o Operand) SizeIn(sizes map[string]int64) (memberships int64) {
	switch o.Kind {
	case Segment:
		return sizes[o.Name]
	case Category:
		for title, size := range sizes {
			if o.Matches(title) {
				memberships += size
			}
		}
	}
	return memberships
}

// Label returns what stands for a segment or a category in a list of titles.
func (o Operand) Label() string {
	if o.Kind == Category {
		return o.Name + "*"
	}
	return o.Name
}

// Phrase returns a segment or a category as a message names it.
func (o Operand) Phrase() string {
	if o.Kind == Category {
		return fmt.Sprintf("the category %q", o.Label())
	}
	return fmt.Sprintf("the segment %q", o.Name)
}

// textMark is a control character, so no title begins with it.
const textMark = "\x00"

// MarshalBinary gives an operand its form between nodes: a segment's title, or else [textMark] and the operand's text.
func (o Operand) MarshalBinary() ([]byte, error) {
	if o.Kind == Segment {
		return []byte(o.Name), nil
	}
	return []byte(textMark + o.String()), nil
}

// UnmarshalBinary reads what [Operand.MarshalBinary] returns.
func (o *Operand) UnmarshalBinary(data []byte) error {
	text, isMarked := strings.CutPrefix(string(data), textMark)
	if !isMarked {
		*o = Titled(text)
		return nil
	}
	parsed, err := ParseOperand(text)
	*o = parsed
	return err
}

// ParseOperand reads what [Operand.String] returns.
func ParseOperand(text string) (Operand, error) {
	l := lexer{text: text}
	l.advance()
	first := l.token
	if l.advance(); l.err != nil {
		return Operand{}, l.err
	}
	if first.kind != tokenOperand || l.token.kind != tokenEnd {
		return Operand{}, errors.New("this is not one title, category or sample")
	}
	return first.operand, nil
}

// Operands is a list of them.
type Operands []Operand

// Segments returns an operand for each title.
func Segments(titles ...string) Operands {
	all := make(Operands, len(titles))
	for i, title := range titles {
		all[i] = Titled(title)
	}
	return all
}

// Match reports whether one of the operands stands for the segment with this title.
func (all Operands) Match(title string) bool {
	return slices.ContainsFunc(all, func(o Operand) bool { return o.Matches(title) })
}

// Concern is [Operands.Match] for an entry of a list that may have labels too.
func (all Operands) Concern(label string) bool {
	return slices.ContainsFunc(all, func(o Operand) bool { return o.Matches(label) || o.Kind == Category && o.Label() == label })
}

// Has reports whether one of the operands is of a kind.
func (all Operands) Has(kind Kind) bool {
	return slices.ContainsFunc(all, func(o Operand) bool { return o.Kind == kind })
}

// Within reports whether [Operand.Within] holds for all.
func (all Operands) Within(prefix string) bool {
	return !slices.ContainsFunc(all, func(o Operand) bool { return !o.Within(prefix) })
}

// Distinct sorts the operands in place, and returns each once.
func (all Operands) Distinct() Operands {
	slices.SortFunc(all, func(a, b Operand) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Share, b.Share))
	})
	return slices.Compact(all)
}

// Names returns the names of the operands of a kind.
func (all Operands) Names(kind Kind) (names []string) {
	for _, o := range all {
		if o.Kind == kind {
			names = append(names, o.Name)
		}
	}
	return names
}

// Labels returns the [Operand.Label] of each.
func (all Operands) Labels() (labels []string) {
	for _, o := range all {
		labels = append(labels, o.Label())
	}
	return labels
}

// Empty returns the segments and categories whose size is 0. sizes is indexed like the operands.
func (all Operands) Empty(sizes []int64) (empty Operands) {
	for i, o := range all {
		if o.Kind != Sample && sizes[i] == 0 {
			empty = append(empty, o)
		}
	}
	return empty
}
