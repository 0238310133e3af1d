package batch

import (
	"slices"
	"strings"
	"unicode/utf8"

	"headcount/internal/draft"
)

// Chunk is what a flush appends to the table headcount_drafts: puts, or the IDs of users who were removed.
type Chunk struct {
	Title string // "": all drafts
	Rows  Rows
}

// departures returns the chunks for the users who are erased, or deleted from drafts.
func (f Effect) departures() []Chunk {
	chunks, _ := f.Deletes.ChunkDrafts(func(string, int) bool { return true })
	erased, _ := f.Erases.Partition(func(i int) bool { return isText(f.Erases.IDs[i]) })
	return append(chunks, Chunk{Rows: erased})
}

func isText(name string) bool { return utf8.ValidString(name) && !strings.ContainsRune(name, 0) }

// ChunkDrafts turns the rows of the chosen drafts into chunks, and returns the other rows too. It calls chosen once for each
// draft.
func (r Rows) ChunkDrafts(chosen func(title string, rows int) bool) (chunks []Chunk, others Rows) {
	counts, byTitle := make(map[string]int), make(map[string]*Rows)
	for _, title := range r.Segments {
		counts[title]++
	}
	for title, rows := range counts {
		if draft.OfClient(title) && chosen(title, rows) {
			byTitle[title] = &Rows{Op: r.Op}
		}
	}
	if len(byTitle) == 0 {
		return nil, r
	}
	others.Op = r.Op
	for i, id := range r.IDs {
		to := byTitle[r.Segments[i]]
		if to == nil || !isText(id) {
			to = &others
		}
		to.take(&r, i)
	}
	for title, rows := range byTitle {
		chunks = append(chunks, Chunk{title, *rows})
	}
	return chunks, others
}

// FillsDraft reports whether at least a quarter of the batch's records belong to drafts that the batch does not empty or
// replace. Writing those records as rows of users, which must be deleted again, would cost more than several connections gain.
func (b Batch) FillsDraft() bool {
	counts := make(map[string]int)
	for i := range b.Records {
		counts[Text(b.Records[i].Segment)]++
	}
	drafted := 0
	for title, records := range counts {
		if draft.OfClient(title) && !slices.Contains(b.expanded, title) {
			drafted += records
		}
	}
	return drafted > 0 && 4*drafted >= len(b.Records)
}
