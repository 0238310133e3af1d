package importer

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"headcount/tools/source"
)

// idsMax bounds a lookup, which holds all IDs and their memberships until it prints them.
const idsMax = 10_000_000

// ReadIDs returns the IDs of a source as [Erase] reads them, or fails if it refuses one. An empty file has none. Of the Options,
// it uses From, File and Out.
func ReadIDs(ctx context.Context, o Options) (ids []string, _ error) {
	m := &importer{o: o, output: &output{to: o.Out}}
	err := m.readUsers(ctx, func(id string) error {
		if len(ids) == idsMax {
			return fmt.Errorf("the input has more than %d IDs, so none was looked up: split it", idsMax)
		}
		ids = append(ids, strings.Clone(id)) // without the rest of its row
		return nil
	})
	if err != nil && !errors.Is(err, source.ErrEmptyFile) {
		return nil, err
	}
	return ids, nil
}

// readUsers calls take with each ID of a source that gives only IDs. It reports all refused records, and then fails.
func (m *importer) readUsers(ctx context.Context, take func(id string) error) error {
	m.onlyIDs = true
	m.show(m.newBar(ctx, "reading"), nil)
	err := source.ReadLabelled(ctx, m.o.From, "", func(f source.Found) error {
		m.read++
		if m.read%importRecordsMax == 0 {
			m.advance(importRecordsMax)
		}
		m.passOn(&f)
		if f.Problem != "" {
			return m.refuse(entryOf(&f), f.Problem)
		}
		if m.o.DryRun && m.read-m.refused <= dryRunShown {
			m.say("%q", f.ID)
		}
		m.trimmed += f.Trimmed
		return take(f.ID)
	})
	m.hideBar()
	m.remarks()
	switch {
	case err != nil:
		return m.o.named(interrupted(ctx, err))
	case m.refused > 0:
		return fmt.Errorf("refused records: %d: correct them, or leave them out with --where", m.refused)
	}
	return m.checkOutcome()
}
