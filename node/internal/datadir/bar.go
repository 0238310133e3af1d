package datadir

import (
	"errors"
	"os"
	"path/filepath"

	"headcount/internal/durable"
)

const witnessesDir = "witnesses"

// Bar says why a group must not be opened although its files are intact.
type Bar struct {
	Why string `json:"why"`
	// LostAt is when it was found to have writes that its leader has lost, in Unix seconds. Such data must be kept.
	// 0: it is outdated, and may be replaced.
	LostAt int64 `json:"lostAt,omitempty"`
}

// bar sets a group's bar, unless the group is barred already for data that must be kept.
func (w *Identity) bar(group string, b Bar) {
	if w.Bars[group].LostAt == 0 {
		w.Bars = cloned(w.Bars)
		w.Bars[group] = b
	}
}

// Bar keeps groups from being opened until [Dir.Renew].
func (d *Dir) Bar(b Bar, groups ...string) error {
	return d.update(func(w *Identity) bool {
		for _, group := range groups {
			w.bar(group, b)
		}
		return true
	})
}

// Bars returns the bars by group. The caller must not change the map.
func (d *Dir) Bars() map[string]Bar { return d.identity.Load().Bars }

// Witness returns the path of a group's witness file, a second record of what the group has confirmed: see package
// raftgroup.
func (d *Dir) Witness(group string) string { return filepath.Join(d.Path, witnessesDir, group) }

// Renew removes a group's witness file and its [Bar], so that the group may be opened empty.
func (d *Dir) Renew(group string) error {
	switch err := os.Remove(d.Witness(group)); {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return err
	default:
		if err := durable.SyncDir(filepath.Join(d.Path, witnessesDir)); err != nil {
			return err
		}
	}
	return d.update(func(w *Identity) bool {
		_, barred := w.Bars[group]
		w.Bars = cloned(w.Bars)
		delete(w.Bars, group)
		return barred
	})
}
