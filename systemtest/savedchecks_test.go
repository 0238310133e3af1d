package systemtest

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"headcount/client"
	"headcount/internal/csvsafe"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// compare runs while nothing is written and nothing expires. It waits for answers, and for counts that claim to be recent
// enough, but never for a wrong answer to become right.
func (s *savedTrial) compare() {
	quiet, names, nodes := client.At(time.Now())+1, slices.Sorted(maps.Keys(s.audiences)), s.c.Running()
	for i, name := range names { // first, while PostgreSQL may be behind
		s.compareMembers(nodes[i%len(nodes)], name)
	}
	for _, n := range nodes {
		c := s.at(n)
		s.compareDefinitions(c, n.ID, names)
		s.compareUsers(c, n.ID, names)
		s.compareCounts(c, n.ID, quiet)
		for _, name := range names {
			s.compareHistory(c, n.ID, name, quiet)
		}
		c.Close()
	}
}

// same compares values as they are printed, so an empty slice equals none.
func (s *savedTrial) same(got, want any, what ...any) {
	s.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.Fatalf("%v:\n got %+v\nwant %+v", what, got, want)
	}
}

func (s *savedTrial) isIn(a plainAudience, id string) bool {
	var in []bool
	for _, title := range a.titles {
		in = append(in, s.model[workload.Membership{ID: id, Segment: title}] > time.Now().Unix())
	}
	return a.has(in...)
}

func (s *savedTrial) membersOf(a plainAudience) (ids []string) {
	for key := range s.model {
		if s.isIn(a, key.ID) {
			ids = append(ids, key.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (s *savedTrial) countOf(name string, at client.UnixSeconds) client.Audience {
	want := audienceIn(s.model, s.audiences[name].plainAudience, int64(at))
	return client.Audience{UsersCount: uint64(want.UsersCount), EmptySegments: want.EmptySegments}
}

// compareDefinitions also has the node catch up with them, which the other comparisons rely on.
func (s *savedTrial) compareDefinitions(c *client.Client, node string, names []string) {
	for _, name := range names {
		got, err := c.SavedAudience(s.Context(), name, client.Linearizable())
		s.must(err)
		s.same(got.Expression, s.audiences[name].text, node, name)
		s.same(got.ETag, s.audiences[name].etag, node, name)
	}
}

func (s *savedTrial) compareUsers(c *client.Client, node string, names []string) {
	for range 25 {
		id := s.anyUser()
		got, err := c.UserAudiences(s.Context(), id, client.AtLeast(s.version), client.AllowEmptyExclusions())
		s.must(err)
		want := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !s.isIn(s.audiences[name].plainAudience, id) })
		s.same(got, want, node, "the audiences of", id)

		got, err = c.UserAudiences(s.Context(), id)
		s.must(err)
		s.same(got, slices.DeleteFunc(want, s.hasEmptyExclusion), node, "the audiences of", id, "by default")
	}
}

// hasEmptyExclusion reports whether an audience has a segment without members that somebody could leave the audience by entering.
func (s *savedTrial) hasEmptyExclusion(name string) bool {
	a := s.audiences[name].plainAudience
	for i, title := range a.titles {
		if len(s.membersOf(plainAudience{titles: []string{title}, has: func(in ...bool) bool { return in[0] }})) > 0 {
			continue
		}
		for bits := range 1 << len(a.titles) {
			in := make([]bool, len(a.titles))
			for j := range in {
				in[j] = j != i && bits>>j&1 != 0
			}
			was := a.has(in...)
			if in[i] = true; was && !a.has(in...) {
				return true
			}
		}
	}
	return false
}

func (s *savedTrial) compareCounts(c *client.Client, node string, quiet client.UnixSeconds) {
	var listed []client.ListedAudience // only the list is sure to have kept counts, and not those of a scan
	harness.WaitConverging(s.T, "a pass reaching "+node, func() (err error) {
		listed, err = c.SavedAudiences(s.Context())
		if slices.ContainsFunc(listed, func(a client.ListedAudience) bool { return a.AsOf < quiet }) {
			return fmt.Errorf("not as of %d: %+v", quiet, listed)
		}
		return err
	})
	s.same(len(listed), len(s.audiences), node, "the number of audiences")
	for _, a := range listed {
		s.same(a.Audience, s.countOf(a.Name, quiet), node, a.Name, "listed")
		const day = 24 * 3600
		for _, at := range []client.UnixSeconds{quiet, quiet + 10*day, quiet + 300*day} { // at last, only permanent members
			var options []client.ReadOption
			if at != quiet {
				options = append(options, client.AsOf(at), client.AtLeast(s.version))
			}
			got, err := c.SavedCount(s.Context(), a.Name, options...)
			s.must(err)
			s.same(got.Audience, s.countOf(a.Name, at), node, a.Name, "at", at)
		}
	}
}

// historyUpTo waits for a point at an instant or later.
func (s *savedTrial) historyUpTo(c *client.Client, name string, at client.UnixSeconds) (h client.SavedHistory) {
	harness.WaitConverging(s.T, "a point of "+name, func() (err error) {
		h, err = c.SavedHistory(s.Context(), name, client.Linearizable())
		if err == nil && (len(h.Points) == 0 || h.Points[len(h.Points)-1].At < at) {
			return fmt.Errorf("none since %d: %+v", at, h)
		}
		return err
	})
	return h
}

func (s *savedTrial) compareHistory(c *client.Client, node, name string, quiet client.UnixSeconds) {
	a, h := s.audiences[name], s.historyUpTo(c, name, quiet)
	s.same(h.Points[:min(len(a.points), len(h.Points))], a.points, node, name, "earlier points")
	changes, ticks := 0, slices.Clone(h.Gaps)
	for i, p := range h.Points {
		if ticks = append(ticks, p.At); p.Changed && i >= len(a.points) {
			changes++
		}
		if p.At >= quiet {
			s.same(client.Audience{UsersCount: p.UsersCount, EmptySegments: p.EmptySegments}, s.countOf(name, quiet), node, name, p)
		}
	}
	s.same(changes, a.changes, node, name, "new marks of a change", h)
	slices.Sort(ticks)
	for i, at := range ticks {
		s.same(at%savedTickSeconds == 0 && (i == 0 || at > ticks[i-1]), true, node, name, "a tick is on the schedule, and is either a point or a gap", h)
	}
	a.points, a.changes = h.Points, 0
}

func (s *savedTrial) compareMembers(n *harness.Node, name string) {
	c, a, fresh := s.at(n), s.audiences[name].plainAudience, client.AtLeast(s.version)
	defer c.Close()
	var streamed, paged []string
	for id, err := range c.AllMembers(s.Context(), a.text, fresh, client.AllowEmptyExclusions()) {
		s.must(err)
		streamed = append(streamed, id)
	}
	s.same(slices.Sorted(slices.Values(streamed)), s.membersOf(a), n.ID, a.text, "streamed") // the order is the database's
	for after, limit := "", 20+s.random.IntN(80); len(paged) <= len(streamed); {
		ids, next, err := c.Members(s.Context(), a.text, fresh, client.AllowEmptyExclusions(), client.After(after), client.Limit(limit))
		s.must(err)
		if paged, after = append(paged, ids...), next; next == "" {
			break
		}
		s.same(len(ids), limit, n.ID, a.text, "a page before the last")
	}
	s.same(paged, streamed, n.ID, a.text, "in pages")

	s.compareDefinitions(c, n.ID, []string{name})
	s.same(s.download(n, "/audiences/"+url.PathEscape(name)), s.membersOf(a), n.ID, name, "as CSV")
	segment := plainAudience{titles: a.titles[:1], has: func(in ...bool) bool { return in[0] }}
	s.same(s.download(n, "/segments/"+url.PathEscape(a.titles[0])), s.membersOf(segment), n.ID, a.titles[0], "as CSV")
	if name == "reachable" {
		harness.WaitConverging(s.T, "headcount members", func() error {
			got := harness.Command(s.T, "members", "--saved", name, "--allow-empty-exclusions", "--url", n.Base)
			if got.Status != 0 {
				return errors.New(got.Stderr)
			}
			s.same(got.Stdout, strings.Join(append(streamed, ""), "\n"), n.ID, "the command")
			return nil
		})
	}
}

// download returns the sorted IDs in the CSV of a segment or an audience.
func (s *savedTrial) download(n *harness.Node, path string) []string {
	var got harness.Reply
	harness.WaitConverging(s.T, "the members of "+path, func() (err error) {
		got, err = harness.SendWithin(s.Context(), time.Minute, harness.Request{
			Method: http.MethodGet, URL: n.Base + path + "/users?format=csv&allow_empty_exclusions=true", Header: map[string]string{"Headcount-Min-Version": s.version.String()},
		})
		if err == nil && got.Status != http.StatusOK {
			err = errors.New(got.String())
		}
		return err
	})
	rows, err := csv.NewReader(bytes.NewReader(got.Body)).ReadAll()
	if err != nil || len(rows) == 0 || rows[0][0] != "id" || got.Header.Get("Headcount-Copy-Age") == "" {
		s.Fatalf("%s: %v with %v: %v", path, got, got.Header, err)
	}
	ids := slices.Concat(rows[1:]...)
	for i, cell := range ids {
		ids[i] = csvsafe.FromPlain(cell)
	}
	return slices.Sorted(slices.Values(ids))
}
