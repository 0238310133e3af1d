package cluster

import "maps"

// Watch begins or ends the feed of a segment's changes. Beginning a feed that has begun changes nothing.
type Watch struct {
	Title string `json:"title"`
	Since int64  `json:"since"` // Unix seconds; 0 ends it
}

func (s *State) watch(w Watch) {
	watches := map[string]int64{w.Title: w.Since}
	maps.Copy(watches, s.Watches)
	if w.Since == 0 {
		delete(watches, w.Title)
	}
	s.Watches = watches
}
