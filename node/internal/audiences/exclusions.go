package audiences

import (
	"context"
	"math"
	"slices"
	"time"

	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/node/internal/read"
)

const exclusionsEvery = time.Second

// emptiness is what a node knows of the segments that guard people: those that are protected, or that an audience excludes.
type emptiness struct {
	hadMembers map[string]bool // of the excluded titles; false: not in the history, nor since this node has looked

	protected, excluded emptyList
}

// emptyList is the subject of a finding.
type emptyList struct {
	titles []string
	looked bool
	grewAt int64 // so that a dismissal holds only until a further title is empty
}

func (l *emptyList) set(titles []string, now int64) {
	if l.looked && slices.ContainsFunc(titles, func(title string) bool { return !slices.Contains(l.titles, title) }) {
		l.grewAt = now
	}
	l.titles, l.looked = titles, true
}

// WatchExclusions keeps [Service.Findings] up to date until ctx ends.
func (sv *Service) WatchExclusions(ctx context.Context) {
	var e emptiness
	wait.Every(ctx, exclusionsEvery, func() {
		if sv.Shards.Core() == nil || sv.reader.Age(time.Now()) > 3*time.Second { // a replica that catches up may lack any segment
			return
		}
		protected, excluded, now := &e.protected, &e.excluded, sv.Clock.Now()
		protected.set(slices.DeleteFunc(sv.Document.Newest().Settings.ProtectedSegments.All(), sv.mayHaveMembers), now)
		excluded.set(sv.emptiedExclusions(&e), now)
		var found []finding.Finding
		if len(protected.titles) > 0 {
			f := finding.New(finding.ProtectedEmpty, "the protected segments %s have no members, so their titles may be mistyped", finding.Titles(protected.titles))
			found = append(found, f.At(protected.grewAt))
		}
		if len(excluded.titles) > 0 {
			f := finding.New(finding.ExclusionEmpty, "the segments %s have lost all their members, so the saved audiences that exclude them exclude nobody", finding.Titles(excluded.titles))
			found = append(found, f.At(excluded.grewAt))
		}
		sv.found.Store(&found)
	})
}

// Findings names the empty segments that are protected, or that had members and are excluded by a saved audience.
func (sv *Service) Findings() []finding.Finding {
	if found := sv.found.Load(); found != nil {
		return *found
	}
	return nil
}

func (sv *Service) mayHaveMembers(title string) bool {
	count, err := sv.reader.CountAtOnce([]byte(title))
	return count > 0 || err != nil
}

// emptiedExclusions returns the excluded titles that had members, and have none.
func (sv *Service) emptiedExclusions(e *emptiness) (titles []string) {
	catalog, had := sv.Document.Catalog(), map[string]bool{}
	for _, title := range catalog.Titles {
		if catalog.Excluding(title) == "" {
			continue
		}
		count, err := sv.reader.CountAtOnce([]byte(title))
		before, known := e.hadMembers[title]
		if !known && err == nil && count == 0 {
			var points []read.Point
			points, err = sv.reader.History(read.Freshness{}, []byte(title), 0, math.MaxInt64)
			before = slices.ContainsFunc(points, func(p read.Point) bool { return p.UsersCount > 0 })
		}
		if known || err == nil {
			had[title] = before || count > 0
		}
		if before && err == nil && count == 0 {
			titles = append(titles, title)
		}
	}
	e.hadMembers = had
	return titles
}
