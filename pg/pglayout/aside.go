package pglayout

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Aside lists the jobs that a shard has set aside: changes of large segments that are still being copied while later writes go
// ahead. Only a negative [Cursor] has jobs. The cursor stays inside the first job, so a reader that knows only the cursor
// underestimates the progress, which is safe.
type Aside struct {
	Through uint64 `json:"through"` // up to here, the database has all erasures, and all writes that belong to no job
	Jobs    []Job  `json:"jobs"`    // in log order
}

// Job is a log entry that empties or replaces large segments, together with the later writes to those segments.
type Job struct {
	Entry   uint64   `json:"entry"`
	Titles  []string `json:"titles"`  // of all segments that the entry changes whole
	Steps   int      `json:"steps"`   // of the entry that are done
	Through uint64   `json:"through"` // up to here, the database has its writes; 0 until all steps are done

	// Parents marks a job without steps that stands for the jobs of the shards that this shard was split from. It comes first.
	Parents bool `json:"parents,omitempty"`
}

// ParentsEntry is the entry of a job that has Parents set. A child shard's own entries come after the entry of its split.
const ParentsEntry = 1

// AwaitsParents reports whether the jobs of other shards may still write this shard's users.
func (a Aside) AwaitsParents() bool {
	return len(a.Jobs) > 0 && a.Jobs[0].Parents && a.Jobs[0].Through == 0
}

// SQLAside gives the argument of [ParseAside] for a row c of the cursors. It is NULL if the schema has no such column.
const SQLAside = `(to_jsonb(c) -> 'aside')::text`

// ParseAside decodes text, the column aside that is stored with the cursor c. The result may have no jobs, even if c is negative.
func ParseAside(c Cursor, text *string) (a Aside, _ error) {
	if c < 0 && text != nil {
		if err := json.Unmarshal([]byte(*text), &a); err != nil {
			return a, fmt.Errorf("the column aside of headcount_cursor has a value that Headcount did not write: %w", err)
		}
	}
	if len(a.Jobs) == 0 || a.Cursor() != c {
		return Aside{Through: c.Index()}, nil
	}
	return a, nil
}

// Cursor returns the cursor that is stored together with this Aside.
func (a Aside) Cursor() Cursor {
	if len(a.Jobs) == 0 {
		return Cursor(a.Through)
	}
	return Inside(a.Jobs[0].Entry, a.Jobs[0].Steps)
}

// Owner returns the entry of the job that a write to a segment belongs to, or 0.
func (a Aside) Owner(entry uint64, title string) uint64 {
	for _, j := range slices.Backward(a.Jobs) {
		if j.Entry <= entry && slices.Contains(j.Titles, title) {
			return j.Entry
		}
	}
	return 0
}

// Until returns the Aside as it would be if the log ended at index. It leaves out the jobs that are done by then.
func (a Aside) Until(index uint64) Aside {
	a.Through = min(a.Through, index)
	a.Jobs = slices.DeleteFunc(slices.Clone(a.Jobs), func(j Job) bool { return j.Entry > a.Through || j.Through >= a.Through })
	return a
}

// Held returns the segments of all jobs.
func (a Aside) Held() (titles []string) {
	for _, j := range a.Jobs {
		titles = append(titles, j.Titles...)
	}
	return titles
}

// Text returns the value for the column headcount_cursor.aside, or nil if there are no jobs.
func (a Aside) Text() *string {
	if len(a.Jobs) == 0 {
		return nil
	}
	text, _ := json.Marshal(a) // it has only numbers and strings
	return new(string(text))
}
