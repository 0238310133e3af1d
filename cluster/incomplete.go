package cluster

import "slices"

// Incomplete names the segments that a recovery has left with half of an emptying or a replacement.
// The title "" stands for any segment.
type Incomplete struct {
	Copied []string `json:"copied,omitempty"` // in PostgreSQL
	Held   []string `json:"held,omitempty"`   // in memory, which a resync repairs
	At     int64    `json:"at,omitempty"`     // when the last was found, in Unix seconds
}

const (
	incompleteMax = 1000
	recentMax     = 64 // see [Copy.Recent]
	recentSince   = 17 // the version
)

// Titles returns the titles of all incomplete segments, sorted.
func (i Incomplete) Titles() []string { return union(i.Copied, i.Held) }

// Has reports whether a segment may be incomplete.
func (i Incomplete) Has(title string) bool {
	matches := func(other string) bool { return other == title || other == "" }
	return slices.ContainsFunc(i.Copied, matches) || slices.ContainsFunc(i.Held, matches)
}

func union(a, b []string) []string {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
	if len(all) > incompleteMax {
		all[0] = ""
	}
	return all[:min(len(all), incompleteMax)]
}

// rename follows a replacement. A segment that is emptied has no with.
func (i *Incomplete) rename(title, with string) {
	for _, titles := range []*[]string{&i.Copied, &i.Held} {
		*titles = slices.DeleteFunc(slices.Clone(*titles), func(other string) bool { return other == title })
		if at := slices.Index(*titles, with); at >= 0 && with != "" {
			(*titles)[at] = title
		}
	}
}

// followIncomplete is told of each command that was carried out on the state before.
func (c *Copy) followIncomplete(before *State, done Command) {
	switch r := before.Replacement; {
	case done.Resynced != nil:
		c.Incomplete.Held = nil
	case done.EndReplacement != 0 && before.Version >= recentSince:
		c.Recent = slices.Concat(c.Recent[max(len(c.Recent)+1-recentMax, 0):], []Replacement{{Title: r.Title, With: r.With, Number: r.Number}})
		if r.Title != r.With {
			c.Incomplete.rename(r.Title, r.With)
		}
	case done.Copy == nil:
	case done.Copy.Emptied != "":
		c.Incomplete.rename(done.Copy.Emptied, "")
	case done.Copy.Incomplete != nil && done.Copy.Revision == before.Revision:
		c.Incomplete.Copied, c.Incomplete.At = union(c.Incomplete.Copied, done.Copy.Incomplete.Copied), done.Copy.Incomplete.At
	}
}

// SettleReplacements adjusts the first document of a recovered cluster, and marks the segments of half-applied replacements
// as incomplete. All shards have applied the replacements up to the number least, and some up to most.
//
// A replacement that is under way is abandoned: a replica that lagged may have only a part of the new list, and PostgreSQL
// may have consumed its copy of that list.
func (s *State) SettleReplacements(least, most uint64, isDraft func(title string) bool) {
	known := s.Copy.Recent
	if pending := s.Replacement; pending != nil {
		known = append(slices.Clip(known), *pending)
		if pending.Number > least { // so that its repetition is not taken for done
			s.Replaced = slices.DeleteFunc(slices.Clone(s.Replaced), func(key string) bool { return key == pending.Key })
		}
	}
	var half []string
	for _, r := range known {
		if least < r.Number && r.Number <= most && r.Title != r.With {
			half = append(half, r.Title, r.With)
		}
	}
	isKnown := func(number uint64) bool {
		return slices.ContainsFunc(known, func(r Replacement) bool { return r.Number == number })
	}
	if least < most && (!isKnown(most) || !isKnown(least) && len(known) >= recentMax) {
		half = append(half, "")
	}
	s.Replacement, s.Copy.Recent, s.Copy.Incomplete.Held = nil, nil, union(s.Copy.Incomplete.Held, slices.DeleteFunc(half, isDraft))
}
