package importer

import (
	"context"
	"errors"
	"slices"
	"time"

	"headcount/client"
	"headcount/internal/errcode"
	"headcount/internal/record"
	"headcount/tools/source"
)

// checks is what [importer.check] has counted.
type checks struct {
	trimmed   int // names that had spaces around them
	noExpiry  int // records to which the cluster gives the default expiry
	permanent int // records that never expire

	far      int   // records beyond the default of write.lifetime_max
	firstFar entry // the first of the far records
	latest   int64 // the default's bound when it was last worked out

	farRefused bool // the cluster has found such an expiry too far ahead
}

// check prints what a source has to tell, and finds the problems that any source may have.
func (m *importer) check(f *source.Found) {
	m.passOn(f)
	if source.CheckNames(f); f.Problem == "" {
		m.trimmed += f.Trimmed
		if f.Remove && len(m.removedIn) < removedInMax && !slices.Contains(m.removedIn, f.Segment) {
			m.removedIn = append(m.removedIn, f.Segment)
		}
		if f.Expiry == 0 && !f.Remove {
			m.noExpiry++
		}
		if f.Expiry == record.Never && !f.Remove {
			m.permanent++
		} else {
			m.checkFar(f)
		}
	}
}

// removedInMax is how many titles of removals are looked up.
const removedInMax = 20

// warnOfEmptySegments names the segments whose titles may be misspelled, if removals have found nobody.
func (m *importer) warnOfEmptySegments(ctx context.Context) {
	for i := 0; i < len(m.removedIn) && m.total.Absent > 0; i++ {
		if count, err := m.headcount.Count(ctx, m.removedIn[i], client.AtLeast(m.total.Version)); err == nil && count == 0 { // the token may lack the role read
			m.say("warning: the segment %q has no members: unless that is expected, check the spelling and the case", m.removedIn[i])
		}
	}
}

// passOn prints what a source has to tell.
func (m *importer) passOn(f *source.Found) {
	if f.Note != "" {
		m.say("%s", f.Note)
	}
}

// checkOutcome fails if all of the input came to nothing, which is more likely a misreading than meant.
func (m *importer) checkOutcome() error {
	switch p := source.ProgressOf(m.o.From); {
	case m.resumed:
	case p.Records == 0 && (p.Unwanted > 0 || p.UnwantedFiles > 0):
		return errors.New("no record meets --where, so nothing was changed: check the spelling of its values, and repeat the flag to give several")
	case m.read > 0 && int64(m.total.Expired) == m.read:
		return errors.New("all memberships had expired, so nothing was imported: if the expiry column holds the times of events, add the lifetime to those times, or say --columns ,,- and --expires-in")
	}
	return nil
}

// rejected takes note of a record that has passed the checks, and that the cluster refuses.
func (c *checks) rejected(e entry, code errcode.Code) {
	if e.Expiry == record.Never && !e.Remove {
		c.permanent--
	} else if code == errcode.ExpiryTooFar {
		c.farRefused = true
	}
}

// checkFar counts a record that a cluster refuses unless its write.lifetime_max is raised. Only the cluster knows.
func (c *checks) checkFar(f *source.Found) {
	if int64(f.Expiry) <= c.latest || f.Remove {
		return
	}
	bounds := record.BoundsAt(time.Now(), 0, record.DefaultLifetimeMax)
	c.latest = bounds.Latest
	if _, _, reason := bounds.Expiry(record.End{Expiry: int64(f.Expiry)}); reason != "" {
		if c.far++; c.far == 1 {
			c.firstFar = entryOf(f)
		}
	}
}
