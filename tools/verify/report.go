package verify

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"headcount/internal/record"
	"headcount/pg/compare"
	"headcount/tools/display"
)

const segmentsShown = 50

// report writes a result, and returns its error.
func report(out io.Writer, r compare.Result) error {
	var total int64
	for _, s := range r.Segments {
		total += s.Cluster
	}
	different, undecided := len(r.Titles(compare.Different)), len(r.Titles(compare.Undecided))
	fmt.Fprintf(out, "%s with %s at %s: %d equal, %d different, %d not decided\n",
		display.Counted(len(r.Segments), "segment"), display.Counted(total, "membership"), until(r.At), len(r.Segments)-undecided-different, different, undecided)
	if undecided+different > 0 {
		showSegments(out, r)
	}
	switch {
	case r.Rows > 0:
		showRows(out, r)
		return fmt.Errorf("%w in %s, and in at least %s", ErrDifferent, display.Counted(different, "segment"), display.Counted(r.Rows, "row"))
	case different > 0:
		return fmt.Errorf("%w in %s", ErrDifferent, display.Counted(different, "segment"))
	case undecided > 0:
		return fmt.Errorf("%s %w: writes do not stop, or PostgreSQL does not catch up; stop the writes, or give a longer --wait", display.Counted(undecided, "segment"), ErrUndecided)
	}
	return nil
}

// reportJSON writes a result with all its segments. An expiry of 0 is no membership.
func reportJSON(out io.Writer, r compare.Result) error {
	type object = map[string]any
	verdicts := map[compare.Verdict]string{compare.Equal: "equal", compare.Different: "different", compare.Undecided: "undecided"}
	segments, rows := []object{}, []object{}
	for _, title := range r.Titles(compare.Equal, compare.Different, compare.Undecided) {
		s := r.Segments[title]
		segments = append(segments, object{"title": title, "verdict": verdicts[s.Verdict], "cluster": s.Cluster, "postgres": s.Table})
	}
	for _, d := range r.Examples {
		rows = append(rows, object{"ID": d.ID, "segment": d.Segment, "cluster": d.Cluster, "postgres": d.Expiry})
	}
	return json.NewEncoder(out).Encode(object{"at": r.At, "segments": segments, "rows": rows})
}

// showSegments prints a table of the segments that differ or are undecided.
func showSegments(out io.Writer, r compare.Result) {
	titles := r.Titles(compare.Different, compare.Undecided)
	display.Table(out, "SEGMENT\tCLUSTER\tPOSTGRESQL\tDIFFERENCE\t", func(row func(...any)) {
		for _, title := range titles[:min(len(titles), segmentsShown)] {
			s, word := r.Segments[title], "not decided"
			if s.Verdict == compare.Different {
				word = "DIFFERENT"
			}
			row(title, s.Cluster, s.Table, fmt.Sprintf("%+d", s.Cluster-s.Table), word)
		}
	})
	if len(titles) > segmentsShown {
		fmt.Fprintf(out, "and %d more\n", len(titles)-segmentsShown)
	}
}

func showRows(out io.Writer, r compare.Result) {
	display.Table(out, "ID\tSEGMENT\tCLUSTER\tPOSTGRESQL", func(row func(...any)) {
		for _, d := range r.Examples {
			row(d.ID, d.Segment, until(d.Cluster), until(d.Expiry))
		}
	})
	if r.Rows > len(r.Examples) {
		fmt.Fprintf(out, "and %d more\n", r.Rows-len(r.Examples))
	}
}

func until(expiry int64) string {
	switch expiry {
	case 0:
		return "none"
	case record.Never:
		return record.NeverText
	}
	return time.Unix(expiry, 0).UTC().Format(time.RFC3339)
}
