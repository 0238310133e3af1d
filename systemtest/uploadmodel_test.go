package systemtest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/draft"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// uploadModel knows neither drafts nor tombstones: a replacement is the upload's records, followed by the writes since it began.
type uploadModel struct {
	*site
	random *rand.Rand
	// An uploader has its own client, which would otherwise wait for the others' removals whose outcome was unknown.
	writer, uploader *client.Client
	tomorrow         int64
	steps            int
	happened         map[string]int

	members map[string]int64 // of vip, with their expiries
	orders  map[string]int64 // the highest of each user
	erased  map[string]bool
	open    []*modelUpload // the oldest first

	cursor string
	fed    map[string]bool // the members by the feed
	owed   map[string]owedEvents
}

type modelUpload struct {
	*client.Upload
	replaces, named, outdated bool
	records                   map[string]int64
	later                     []client.Change
	erased                    map[string]bool
}

// owedEvents counts how often a user has entered or left since the feed was read. An erasure may drop the events before it.
type owedEvents struct{ beforeErasure, since int }

// TestUploadsEqualAPlainMap has up to three uploads and other writers work on the same users of one segment.
func TestUploadsEqualAPlainMap(t *testing.T) {
	harness.ParallelLight(t)
	rounds, err := strconv.Atoi(harness.Getenv("HEADCOUNT_SYSTEMTEST_ROUNDS", "4"))
	if err != nil {
		t.Fatal(err)
	}
	s := startSiteOf(t, 3, harness.Settings{Postgres: map[string]string{"flush_rows_max": "10"}}) // so some replacements are large
	m := &uploadModel{
		site: s, random: rand.New(rand.NewPCG(chaosSeed(t), 2)), tomorrow: time.Now().Truncate(time.Hour).Unix() + 86400,
		writer: patientClient(t, harness.Bases(s.Nodes)...), uploader: patientClient(t, harness.Bases(s.Nodes)...), happened: map[string]int{},
		members: map[string]int64{}, orders: map[string]int64{}, erased: map[string]bool{}, fed: map[string]bool{}, owed: map[string]owedEvents{},
	}
	for i := range 40 { // a shard remembers erasures from its first ordered record on
		m.must(m.writer.Write(t.Context(), client.Change{Membership: client.Membership{ID: fmt.Sprint(i), Segment: "vip"}, Remove: true, Order: "1"}))
	}
	for round := range rounds {
		m.walk()
		for !slices.ContainsFunc(m.open, func(u *modelUpload) bool { return len(u.records) > 0 && len(u.later) > 0 && !u.outdated }) {
			m.step()
		}
		if shards := s.Shards(); round%2 == 1 && shards < 6 {
			beginSplit(t, s.Nodes[0], shards+1)
		} else {
			victim := s.LeaderOf(m.random.IntN(shards))
			time.AfterFunc(time.Duration(m.random.IntN(50))*time.Millisecond, victim.Process.Kill) // during a request
			m.walk()
			<-victim.Process.Done
			s.Start(victim)
		}
		m.walk()
		s.WaitReady(s.Nodes...)
		m.compareCopy()
	}
	for len(m.open) > 0 {
		m.finish(m.open[0])
	}
	m.compareCopy()
	s.awaitNoDraft()
	t.Log(m.happened)
}

// patientClient repeats its requests through an election.
func patientClient(t *testing.T, urls ...string) *client.Client {
	c, err := client.New(client.Options{RetriesMax: 20}, urls...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func (m *uploadModel) must(_ any, err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("step %d: %v", m.steps, err)
	}
}

// users is how many there have been. They come and go, because an erased one takes no ordered additions any more.
func (m *uploadModel) users() int { return 30 + m.steps/8 }

func (m *uploadModel) anyAddition() client.Change {
	id, expiry := fmt.Sprint("u", m.users()-1-m.random.IntN(30)), m.tomorrow+3600*m.random.Int64N(5)
	return client.Change{Membership: client.Membership{ID: id, Segment: "vip", Expiry: client.UnixSeconds(expiry)}}
}

func (m *uploadModel) walk() {
	for range 50 {
		m.step()
	}
	m.compareMemory(m.writer)
}

func (m *uploadModel) step() {
	m.steps++
	switch roll := m.random.IntN(100); {
	case roll < 45:
		m.write()
	case roll < 55:
		m.erase(m.anyAddition().ID)
	case roll < 56:
		m.must(m.writer.Empty(m.t.Context(), "vip"))
		m.become("emptyings", map[string]int64{}, m.open)
	case len(m.open) == 0, roll < 75 && len(m.open) < 3:
		m.begin()
	case roll < 93:
		m.send(m.open[m.random.IntN(len(m.open))])
	default:
		m.finish(m.open[m.random.IntN(len(m.open))])
	}
}

// write adds or removes a user, with or without an order.
func (m *uploadModel) write() {
	c, stands := m.anyAddition(), true
	if m.random.IntN(2) == 0 {
		c.Remove, c.Expiry = true, 0
	}
	if m.random.IntN(2) == 0 {
		order := int64(m.steps+m.random.IntN(300))<<24 + int64(m.steps) // no two are equal
		c.Order, stands = client.Sequence(order), order > m.orders[c.ID] && (c.Remove || !m.erased[c.ID])
		m.orders[c.ID] = max(m.orders[c.ID], order)
	}
	m.must(m.writer.Write(m.t.Context(), c))
	if stands {
		m.apply(c)
	} else {
		m.happened["superseded writes"]++
	}
}

func applyChange(members map[string]int64, c client.Change) {
	members[c.ID] = max(members[c.ID], int64(c.Expiry))
	if c.Remove {
		delete(members, c.ID)
	}
}

func (m *uploadModel) apply(c client.Change) {
	members := maps.Clone(m.members)
	applyChange(members, c)
	m.become("writes", members, nil)
	for _, u := range m.open {
		if u.named {
			u.later = append(u.later, c)
		}
	}
}

func (m *uploadModel) become(cause string, members map[string]int64, outdated []*modelUpload) {
	for _, id := range numberedUsers(0, m.users()) {
		if owed := m.owed[id]; (members[id] == 0) != (m.members[id] == 0) {
			m.owed[id] = owedEvents{owed.beforeErasure, owed.since + 1}
		}
	}
	for _, u := range outdated {
		u.outdated = u.replaces
	}
	m.members = members
	m.happened[cause]++
}

func (m *uploadModel) erase(id string) {
	m.must(m.writer.Erase(m.t.Context(), id))
	m.apply(client.Change{Membership: client.Membership{ID: id}, Remove: true})
	m.erased[id], m.owed[id] = true, owedEvents{beforeErasure: m.owed[id].beforeErasure + m.owed[id].since}
	for _, u := range m.open {
		u.erased[id] = true
	}
}

// begin names no segment: a repeated request would leave a draft until its lease is over.
func (m *uploadModel) begin() {
	replaces := m.random.IntN(4) > 0
	u, err := m.uploader.BeginUpload(m.t.Context(), client.UploadOptions{Replace: replaces})
	m.must(u, err)
	m.open = append(m.open, &modelUpload{Upload: u, replaces: replaces, records: map[string]int64{}, erased: map[string]bool{}})
}

// accepted wants 409 for an upload that is outdated, and success for any other.
func (m *uploadModel) accepted(u *modelUpload, err error) bool {
	m.t.Helper()
	if !u.outdated {
		m.must(nil, err)
		return true
	}
	if problem, ok := errors.AsType[*client.Problem](err); !ok || problem.Status != http.StatusConflict {
		m.t.Fatalf("step %d: an outdated upload got %v, want 409", m.steps, err)
	}
	m.happened["refusals"]++
	return false
}

func (m *uploadModel) name(u *modelUpload) {
	if u.replaces && !u.named {
		m.must(nil, u.Renew(m.t.Context(), "vip"))
		u.named = true
	}
}

func (m *uploadModel) send(u *modelUpload) {
	m.name(u)
	records := make([]client.Change, 1+m.random.IntN(15))
	for i := range records {
		records[i] = m.anyAddition()
	}
	if _, err := u.WriteAll(m.t.Context(), slices.Values(records)); !m.accepted(u, err) {
		m.finish(u)
		return
	}
	for _, c := range records {
		switch {
		case u.erased[c.ID]:
			m.happened["records of erased users"]++
		case u.replaces:
			applyChange(u.records, c)
		default:
			m.apply(c)
		}
	}
}

// finish ends an upload, in most cases after its replacement.
func (m *uploadModel) finish(u *modelUpload) {
	at := slices.Index(m.open, u)
	if u.replaces && m.random.IntN(8) > 0 {
		m.name(u)
		if _, err := u.Replace(m.t.Context(), "vip"); m.accepted(u, err) {
			for _, c := range u.later {
				applyChange(u.records, c)
			}
			m.become("replacements", u.records, m.open[:at])
			m.write()
			m.must(u.Replace(m.t.Context(), "vip")) // a repetition changes nothing
		}
	}
	m.must(nil, u.End(m.t.Context()))
	m.open = slices.Delete(m.open, at, at+1)
	m.compareMemory(m.writer)
}

func (m *uploadModel) compareMemory(c *client.Client) {
	m.t.Helper()
	if err := workload.SameMap(m.vipInMemory(c, numberedUsers(0, m.users())), m.members); err != nil {
		m.t.Fatalf("step %d: in memory: %v", m.steps, err)
	}
}

// compareCopy compares every node, PostgreSQL and the feed.
func (m *uploadModel) compareCopy() {
	for _, n := range m.Nodes {
		m.compareMemory(patientClient(m.t, n.Base))
	}
	m.awaitCopied()
	if err := workload.SameMap(m.rowsOf("vip"), m.members); err != nil {
		m.t.Fatalf("step %d: in PostgreSQL: %v", m.steps, err)
	}
	events, sinceErasure := m.readFeed()
	for _, id := range numberedUsers(0, m.users()) { // a write that was undone for a moment makes two events too many
		got, owed := len(events[id]), m.owed[id]
		if m.fed[id] != (m.members[id] != 0) || got < owed.since || got > owed.beforeErasure+owed.since || sinceErasure[id] > owed.since {
			m.t.Fatalf("step %d: the feed has %+v, the last %d after an erasure; want %+v for %s", m.steps, events[id], sinceErasure[id], owed, id)
		}
	}
	clear(m.owed)
}

// readFeed returns the new entries and departures of each user, and how many of them follow the last erasure, if there is one.
func (m *uploadModel) readFeed() (events map[string][]client.Event, sinceErasure map[string]int) {
	events, sinceErasure = map[string][]client.Event{}, map[string]int{}
	for more := true; more; {
		page, err := m.writer.Changes(m.t.Context(), client.ChangesQuery{After: m.cursor})
		m.must(page, err)
		m.cursor, more = page.Next, page.More
		for _, e := range page.Changes {
			if m.fed[e.ID] != (e.Change == "left") {
				m.t.Fatalf("step %d: %+v follows %+v", m.steps, e, events[e.ID])
			}
			if e.Change == "erased" {
				sinceErasure[e.ID] = 0
				continue
			}
			m.fed[e.ID], events[e.ID] = e.Change == "entered", append(events[e.ID], e)
			if _, erased := sinceErasure[e.ID]; erased {
				sinceErasure[e.ID]++
			}
		}
	}
	return events, sinceErasure
}

// numberedUsers returns u<from> and those that follow, without u<end>.
func numberedUsers(from, end int) (ids []string) {
	for i := from; i < end; i++ {
		ids = append(ids, fmt.Sprint("u", i))
	}
	return ids
}

// vipInMemory returns the expiries of the members among some users.
func (s *site) vipInMemory(c *client.Client, ids []string) map[string]int64 {
	members := map[string]int64{}
	for some := range slices.Chunk(ids, 1000) {
		users, err := c.Users(s.t.Context(), some, client.Linearizable())
		if err != nil {
			s.t.Fatal(err)
		}
		for _, user := range users {
			for _, in := range user.Segments {
				if in.Title == "vip" {
					members[user.ID] = int64(in.Expiry)
				}
			}
		}
	}
	return members
}

// rowsOf returns the expiries of a segment's rows.
func (s *site) rowsOf(segment string) map[string]int64 {
	table, err := workload.ReadTable(s.t.Context(), s.database)
	if err != nil {
		s.t.Fatal(err)
	}
	rows := map[string]int64{}
	for key, expiry := range table {
		if key.Segment == segment {
			rows[key.ID] = expiry
		}
	}
	return rows
}

// awaitCopied waits until PostgreSQL has all that was acknowledged.
func (s *site) awaitCopied() {
	s.t.Helper()
	harness.Eventually(s.t, time.Minute, "the copy", func() error {
		return harness.WantReply(http.MethodGet, s.FirstRunning().Base+"/copy", "", http.StatusOK, `"stage":"copied"`)
	})
}

// awaitNoDraft waits until neither memory nor PostgreSQL has one.
func (s *site) awaitNoDraft() {
	s.t.Helper()
	harness.Eventually(s.t, time.Minute, "the end of all drafts", func() error {
		counts, err := harness.GetCounts(s.t.Context(), s.FirstRunning().Base)
		if slices.ContainsFunc(counts, func(c harness.SegmentCount) bool { return draft.OfClient(c.Title) }) {
			return fmt.Errorf("memory has %v", counts)
		}
		for _, place := range []string{`headcount_drafts`, `users WHERE segment LIKE '%.new-%'`} {
			if rows := postgres.Number(s.t, s.database, `SELECT count(*) FROM `+place); rows > 0 {
				return fmt.Errorf("%d rows in %s", rows, place)
			}
		}
		return err
	})
}
