package fsm

import (
	"cmp"
	"maps"
	"slices"

	"headcount/internal/upload"
)

// UploadProgress returns the shard's tally of an upload, and the stage of the upload's target with this title, which says
// whether the upload can replace that segment. The stage is [upload.Ended] if the shard does not know the upload.
func (m *Machine) UploadProgress(id upload.ID, title string) upload.Progress {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	up := st.upload(id)
	if up == nil {
		return upload.Progress{Stage: upload.Ended}
	}
	t := up.targets[title]
	if t.stage == upload.Open && st.drafts[string(t.draft)] && !st.isWithinLimit([]byte(title)) {
		t.stage = upload.NoRoom
	}
	return upload.Progress{Tally: up.tally, Stage: cmp.Or(t.stage, upload.Unnamed), IsFull: len(up.targets) >= targetsMax}
}

// Uploads returns the IDs of the uploads that are open in this shard, in the order in which they began here.
func (m *Machine) Uploads() (open []upload.ID) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, up := range m.mu.state.uploads {
		open = append(open, up.id)
	}
	return open
}

// SpentDrafts returns the titles of the draft segments that no upload can use any more, in no particular order. It visits
// every target of every open upload.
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
