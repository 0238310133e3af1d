package importer

import (
	"context"
	"errors"
	"fmt"

	"headcount/tools/source"
	"headcount/tools/spool"
)

// IDs is the IDs of a source in their order, in a temporary file if they are many. Close it.
type IDs struct{ *spool.Spool }

// ReadIDs returns the IDs of a source as [Erase] reads them, or fails if it refuses one. An empty file has none. Of the Options,
// it uses From, File and Out.
func ReadIDs(ctx context.Context, o Options) (IDs, error) {
	m, ids := &importer{o: o, output: &output{to: o.Out}}, IDs{spool.New(listsMemoryMax)}
	err := m.readUsers(ctx, func(id string) error { return ids.Add("", []byte(id)) })
	if err != nil && !errors.Is(err, source.ErrEmptyFile) {
		ids.Close()
		return IDs{}, err
	}
	return ids, nil
}

// Each calls take with each ID, and stops at the first error.
func (ids IDs) Each(take func(id string) error) error {
	if len(ids.Keys()) == 0 {
		return nil
	}
	return ids.Read("", func(id []byte) error { return take(string(id)) })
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
