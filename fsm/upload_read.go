package fsm

import (
	"cmp"
	"maps"
	"slices"

	"headcount/internal/upload"
)

// UploadProgress returns what the shard knows of an upload, and whether that can replace a segment.
func (m *Machine) UploadProgress(id upload.ID, title string) upload.Progress {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	up := st.upload(id)
	if up == nil {
		return upload.Progress{Stage: upload.Ended}
	}
	t := up.targets[title]
	if t.stage == upload.Open && st.drafts[string(t.draft)] && !st.hasRoomFor([]byte(title)) {
		t.stage = upload.NoRoom
	}
	return upload.Progress{Tally: up.tally, Stage: cmp.Or(t.stage, upload.Unnamed)}
}

// Uploads returns those that are open.
func (m *Machine) Uploads() (open []upload.ID) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, up := range m.mu.state.uploads {
		open = append(open, up.id)
	}
	return open
}

// SpentDrafts returns the titles of the drafts that their uploads cannot use any more. It visits all targets.
func (m *Machine) SpentDrafts() []string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	drafts := maps.Clone(m.mu.state.drafts)
	for _, up := range m.mu.state.uploads {
		for _, t := range up.targets {
			if t.stage == upload.Open {
				delete(drafts, string(t.draft))
			}
		}
	}
	return slices.Collect(maps.Keys(drafts))
}
