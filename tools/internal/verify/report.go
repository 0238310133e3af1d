package verify

import (
	"fmt"
	"slices"
	"time"

	"headcount/tools/internal/display"
)

// open returns how many segments are not decided, and how many are different.
func (v *verifier) open() (undecided, different int) {
	for _, c := range v.compared {
		switch {
		case c.equal:
		case c.differed >= verifyRounds:
			different++
		default:
			undecided++
		}
	}
	return undecided, different
}

func (v *verifier) report(undecided, different int) error {
	if v.at.IsZero() {
		return fmt.Errorf("the counts %w: PostgreSQL does not catch up, or takes too long to count; give a longer --wait", ErrUndecided)
	}
	var total uint64
	for _, c := range v.compared {
		total += c.cluster
	}
	fmt.Fprintf(v.o.Out, "%s with %s at %s: %d equal, %d different, %d not decided\n",
		display.Counted(len(v.compared), "segment"), display.Counted(total, "user"), v.at.Format(time.RFC3339), len(v.compared)-undecided-different, different, undecided)
	if undecided+different > 0 {
		v.table()
	}
	switch {
	case different > 0:
		return fmt.Errorf("%w in %s", ErrDifferent, display.Counted(different, "segment"))
	case undecided > 0:
		return fmt.Errorf("%s %w: writes do not stop, or PostgreSQL does not catch up; stop them, or give a longer --wait", display.Counted(undecided, "segment"), ErrUndecided)
	}
	return nil
}

// table shows what is not equal.
func (v *verifier) table() {
	var titles []string
	for title, c := range v.compared {
		if !c.equal {
			titles = append(titles, title)
		}
	}
	slices.Sort(titles)
	display.Table(v.o.Out, "SEGMENT\tCLUSTER\tPOSTGRESQL\tDIFFERENCE\t", func(row func(...any)) {
		for _, title := range titles[:min(len(titles), verifyShown)] {
			c := v.compared[title]
			word := "not decided"
			if c.differed >= verifyRounds {
				word = "DIFFERENT"
			}
			row(title, c.cluster, c.table, fmt.Sprintf("%+d", int64(c.cluster)-int64(c.table)), word)
		}
	})
	if len(titles) > verifyShown {
		fmt.Fprintf(v.o.Out, "and %d more\n", len(titles)-verifyShown)
	}
}
