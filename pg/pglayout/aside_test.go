package pglayout

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

// The numbers are stored in PostgreSQL, where other releases read them.
func TestCursor(t *testing.T) {
	for _, c := range []struct {
		name   string
		cursor Cursor
		stored int64
		index  uint64
		steps  int // of the entry after index
	}{
		{"nothing is copied", 0, 0, 0, 0},
		{"between entries", 7, 7, 7, 0},
		{"before the first step of the first entry", Inside(1, 0), -0x1_0000, 0, 0},
		{"after some steps", Inside(8, 3), -0x8_0003, 7, 3},
		{"after the most steps", Inside(8, 65_535), -0x8_ffff, 7, 65_535},
		{"inside the highest entry", Inside(1<<47-1, 1), -0x7fff_ffff_ffff_0001, 1<<47 - 2, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			if int64(c.cursor) != c.stored {
				t.Errorf("stored as %#x, want %#x", c.cursor, c.stored)
			}
			if got := c.cursor.Index(); got != c.index {
				t.Errorf("Index() = %d, want %d", got, c.index)
			}
			for entry, want := range map[uint64]int{c.index: 0, c.index + 1: c.steps, c.index + 2: 0} {
				if got := c.cursor.Steps(entry); got != want {
					t.Errorf("Steps(%d) = %d, want %d", entry, got, want)
				}
			}
		})
	}
}

// twoJobs has a job that is catching up with later writes, and one that has not begun. Both change segment b.
func twoJobs() Aside {
	return Aside{Through: 30, Jobs: []Job{
		{Entry: 10, Titles: []string{"a", "b"}, Steps: 2, Through: 15},
		{Entry: 20, Titles: []string{"b", "c"}},
	}}
}

const twoJobsText = `{"through":30,"jobs":[{"entry":10,"titles":["a","b"],"steps":2,"through":15},` +
	`{"entry":20,"titles":["b","c"],"steps":0,"through":0}]}`

func TestAsideWithJobs(t *testing.T) {
	a := twoJobs()
	if got, want := a.Cursor(), Inside(10, 2); got != want {
		t.Errorf("Cursor() = %#x, want %#x, inside the first job", got, want)
	}
	if got := *a.Text(); got != twoJobsText {
		t.Errorf("Text() = %s, want %s", got, twoJobsText)
	}
	held := slices.Compact(slices.Sorted(slices.Values(a.Held())))
	if !slices.Equal(held, []string{"a", "b", "c"}) {
		t.Errorf("Held() has %q, want a, b and c", held)
	}
}

func TestAsideWithoutJobs(t *testing.T) {
	a := Aside{Through: 30}
	if a.Cursor() != 30 || a.Text() != nil || len(a.Held()) != 0 {
		t.Errorf("cursor %d, text %v, held %q; want 30 and nothing else", a.Cursor(), a.Text(), a.Held())
	}
}

func TestParseAside(t *testing.T) {
	for _, c := range []struct {
		name   string
		cursor Cursor
		text   *string
		want   Aside
	}{
		{"jobs that go with the cursor", Inside(10, 2), new(twoJobsText), twoJobs()},
		{"no column, between entries", 7, nil, Aside{Through: 7}},
		{"no column, inside an entry", Inside(10, 2), nil, Aside{Through: 9}},
		{"NULL in the column", Inside(10, 2), new("null"), Aside{Through: 9}},
		{"no jobs", Inside(10, 2), new(`{"through":30}`), Aside{Through: 9}},
		{"the cursor has moved to another step", Inside(10, 3), new(twoJobsText), Aside{Through: 9}},
		{"the cursor has moved into another entry", Inside(20, 0), new(twoJobsText), Aside{Through: 19}},
		{"the cursor has left the entry", 12, new(twoJobsText), Aside{Through: 12}},
		{"the column is not read between entries", 12, new(`"damaged"`), Aside{Through: 12}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := ParseAside(c.cursor, c.text)
			if err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %+v, %v; want %+v", got, err, c.want)
			}
		})
	}
}

func TestParseAsideNamesADamagedColumn(t *testing.T) {
	for _, text := range []string{`"damaged"`, `{"through":-1}`, `{"jobs":{}}`} {
		_, err := ParseAside(Inside(10, 2), &text)
		if err == nil || !strings.Contains(err.Error(), "column aside of headcount_cursor") {
			t.Errorf("%s: got %v, want an error that names the column", text, err)
		}
	}
}

func TestAsideOwner(t *testing.T) {
	for _, c := range []struct {
		name  string
		entry uint64
		title string
		want  uint64
	}{
		{"before all jobs", 9, "a", 0},
		{"the job's own entry", 10, "a", 10},
		{"after a job of other segments", 25, "a", 10},
		{"between two jobs of the segment", 19, "b", 10},
		{"after two jobs of the segment", 21, "b", 20},
		{"before the segment's job", 19, "c", 0},
		{"a segment without a job", 25, "d", 0},
	} {
		if got := twoJobs().Owner(c.entry, c.title); got != c.want {
			t.Errorf("%s: Owner(%d, %q) = %d, want %d", c.name, c.entry, c.title, got, c.want)
		}
	}
}

func TestAsideUntil(t *testing.T) {
	jobs := twoJobs().Jobs
	for _, c := range []struct {
		name  string
		index uint64
		want  Aside
	}{
		{"beyond what is copied", 40, Aside{Through: 30, Jobs: jobs}},
		{"at the second job", 20, Aside{Through: 20, Jobs: jobs}},
		{"before the second job", 19, Aside{Through: 19, Jobs: jobs[:1]}},
		{"the first job lacks one entry", 16, Aside{Through: 16, Jobs: jobs[:1]}},
		{"the first job is done", 15, Aside{Through: 15, Jobs: []Job{}}},
		{"before all jobs", 9, Aside{Through: 9, Jobs: []Job{}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := twoJobs()
			if got := a.Until(c.index); !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
			if !reflect.DeepEqual(a, twoJobs()) {
				t.Errorf("the original has changed to %+v", a)
			}
		})
	}
}
