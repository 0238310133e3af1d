package cluster

import (
	"slices"
	"strings"

	"headcount/internal/saved"
)

// Save changes one saved audience. It is refused if any saved audience has changed since the sender checked the command. So
// the audiences stay within the bounds of package saved, and a repetition does nothing.
type Save struct {
	After      uint64           `json:"after"`      // the [State.AudiencesRevision] that it was checked against
	Definition saved.Definition `json:"definition"` // revisions that are 0 become the next; without Q, the audience is deleted
}

func (s *State) save(c Save) error {
	if c.After != s.AudiencesRevision {
		return refuse("the saved audiences have changed since revision %d", c.After)
	}
	d := c.Definition
	s.AudiencesRevision = s.Revision + 1
	s.Audiences = slices.DeleteFunc(slices.Clone(s.Audiences), func(old saved.Definition) bool { return old.Name == d.Name })
	if d.Q == "" {
		return nil
	}
	for _, revision := range []*uint64{&d.Created, &d.Defined, &d.Revision} {
		if *revision == 0 {
			*revision = s.AudiencesRevision
		}
	}
	s.Audiences = append(s.Audiences, d)
	slices.SortFunc(s.Audiences, func(a, b saved.Definition) int { return strings.Compare(a.Name, b.Name) })
	return nil
}
