package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"headcount/client"
	"headcount/internal/printable"
)

// getAll answers an access request.
func getAll(ctx context.Context, r *reading, args []string) (any, error) {
	switch {
	case len(args) > 1:
		return nil, wrongUsage("--all applies to all segments of a user: leave out the segment")
	case r.local:
		return nil, wrongUsage("give --all or --local, not both: the answer to an access request is complete, or fails")
	case r.asJSON:
		return nil, downloadPersonalData(ctx, r, args[0])
	}
	held, err := r.headcount.PersonalData(ctx, args[0])
	return showPersonalData(held), err
}

func downloadPersonalData(ctx context.Context, r *reading, id string) error {
	file, err := r.headcount.DownloadPersonalData(ctx, id)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if _, err := io.Copy(dataOut(r.Command), file); err != nil {
		return fmt.Errorf("the output is incomplete, so discard it and ask again: %w", err)
	}
	return nil
}

// showPersonalData names every kind of data, also one of which nothing is held.
func showPersonalData(held client.PersonalData) string {
	suppressed := "no"
	if held.SuppressedUntil != 0 {
		suppressed = suppressionLength(held.SuppressedUntil)
	}
	parts := []string{
		fmt.Sprintf("Data held about the user %q at %s\n", held.ID, showTime(held.Time)),
		"Suppressed: " + suppressed + "\n",
		section("Memberships", "SEGMENT\tEXPIRES", held.Segments, func(s client.UserSegment) []string {
			return []string{s.Title, showExpiry(s.Expiry)}
		}),
	}
	if held.Postgres == nil {
		parts = append(parts, "The cluster copies nothing to PostgreSQL.\n")
	} else {
		parts = append(parts, storedSections(held.Postgres)...)
	}
	return strings.TrimSuffix(strings.Join(parts, "\n"), "\n")
}

func storedSections(stored *client.StoredData) []string {
	return []string{
		section("Rows in PostgreSQL", "SEGMENT\tEXPIRY\tSTATE\tWRITTEN", stored.Rows, func(r client.StoredRow) []string {
			return []string{r.Segment, showExpiry(r.Expiry), map[bool]string{true: "expired", false: "current"}[r.Expired], showTime(r.UpdatedAt)}
		}),
		section("Writes in quarantine", "TIME\tWRITE\tSEGMENT\tEXPIRY\tSQLSTATE", stored.Quarantine, func(w client.QuarantinedWrite) []string {
			return []string{showTime(w.Time), w.Op, w.Segment, showIfSet(w.Expiry), w.SQLState}
		}),
		section("Events in the feed", "TIME\tSEGMENT\tCHANGE\tREASON", stored.Events, func(e client.StoredEvent) []string {
			return []string{showTime(e.Time), e.Segment, e.Change, e.Reason}
		}),
		section("Expiry timers of the feed", "SEGMENT\tDUE", stored.Timers, func(t client.StoredTimer) []string {
			return []string{t.Segment, showIfSet(t.Due)}
		}),
		section("Entries in unfinished imports", "SEGMENT\tEXPIRY", stored.Drafts, func(d client.StoredDraft) []string {
			return []string{d.Segment, cmp.Or(showIfSet(d.Expiry), "removed")}
		}),
		section("Suppressions in PostgreSQL", "UNTIL", stored.Suppressions, func(s client.StoredSuppression) []string {
			return []string{cmp.Or(showIfSet(s.Until), "lifted")}
		}),
	}
}

// section returns a heading with the number of items, and their table.
func section[T any](heading, columns string, items []T, cells func(T) []string) string {
	if len(items) == 0 {
		return heading + ": none\n"
	}
	rows := []string{columns}
	for _, item := range items {
		row := cells(item)
		for i, cell := range row {
			row[i] = cmp.Or(printable.Line(cell), "-")
		}
		rows = append(rows, strings.Join(row, "\t"))
	}
	return fmt.Sprintf("%s: %d\n%s\n", heading, len(items), aligned(rows))
}

func showIfSet(at client.UnixSeconds) string {
	if at == 0 {
		return ""
	}
	return showExpiry(at)
}
