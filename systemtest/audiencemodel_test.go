package systemtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/draft"
	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

var (
	modelledTitles   = []string{"car:a", "car:b", "car:e:1", "car:e:2", "car:*", "car_x", "New York", "no:mail", "no:post"}
	modelledPrefixes = []string{"", "car", "car:", "car:e:", "car_", "car:a", "New ", "no:", "never:"}
	modelledSamples  = []string{client.Sample(30, "spring"), client.Sample(60, "spring"), client.Sample(50, "fall")}
)

// audienceModel makes the same random changes to a cluster and to a plain map.
type audienceModel struct {
	*site
	rand    *rand.Rand
	client  *client.Client
	users   []string
	held    workload.Model
	samples map[string][]string // their users, as the cluster has listed them at its start
}

// formula is an expression, and what it means at an instant.
type formula struct {
	text string
	has  func(id string, at int64) bool
}

func (m *audienceModel) check(_ any, err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *audienceModel) pick(from []string) string { return from[m.rand.IntN(len(from))] }

func (m *audienceModel) segments(text string, matches func(title string) bool) formula {
	return formula{text, func(id string, at int64) bool {
		return slices.ContainsFunc(modelledTitles, func(title string) bool {
			return matches(title) && m.held[workload.Membership{ID: id, Segment: title}] > at
		})
	}}
}

func (m *audienceModel) draw(depth int) formula {
	if depth == 0 && m.rand.IntN(2) == 0 {
		title := m.pick(modelledTitles)
		return m.segments(client.Quote(title), func(other string) bool { return other == title })
	} else if depth == 0 {
		prefix := m.pick(modelledPrefixes)
		return m.segments(client.Category(prefix), func(title string) bool { return strings.HasPrefix(title, prefix) })
	}
	a, b, operator := m.draw(depth-1), m.draw(m.rand.IntN(depth)), m.pick([]string{"OR", "AND", "AND NOT"})
	if operator != "OR" && m.rand.IntN(2) == 0 {
		sample := m.pick(modelledSamples)
		b = formula{sample, func(id string, _ int64) bool { return slices.Contains(m.samples[sample], id) }}
	}
	return formula{fmt.Sprintf("(%s %s %s)", a.text, operator, b.text), func(id string, at int64) bool {
		left, right := a.has(id, at), b.has(id, at)
		return map[string]bool{"OR": left || right, "AND": left && right, "AND NOT": left && !right}[operator]
	}}
}

// usersOf returns those who are in an audience at all of some instants.
func (m *audienceModel) usersOf(f formula, instants ...int64) []string {
	return slices.DeleteFunc(slices.Clone(m.users), func(id string) bool {
		return slices.ContainsFunc(instants, func(at int64) bool { return !f.has(id, at) })
	})
}

func (m *audienceModel) download(text string, options ...client.ReadOption) (ids []string) {
	m.t.Helper()
	for id, err := range m.client.AllMembers(m.t.Context(), text, append(options, client.AllowEmptyExclusions())...) {
		m.check(nil, err)
		ids = append(ids, id)
	}
	return ids
}

func (m *audienceModel) pages(text string) (ids []string) {
	m.t.Helper()
	for options := []client.ReadOption{client.AllowEmptyExclusions(), client.Limit(40)}; ; {
		page, next, err := m.client.Members(m.t.Context(), text, options...)
		m.check(nil, err)
		if ids = append(ids, page...); next == "" {
			return ids
		}
		options = append(options[:2], client.After(next))
	}
}

func (m *audienceModel) export(text string) (ids []string) {
	m.t.Helper()
	exported := m.run("export", "--dsn", m.database, "--audience", text, "--allow-empty-exclusions")
	if exported.Status != 0 {
		m.t.Fatalf("the export of %s: %s", text, exported.Stderr)
	}
	for line := range strings.Lines(exported.Stdout) {
		var user struct{ ID string }
		m.check(nil, json.Unmarshal([]byte(line), &user))
		ids = append(ids, user.ID)
	}
	return ids
}

// write adds memberships that last one day or three, and removes others.
func (m *audienceModel) write() {
	var changes []client.Change
	for range 200 {
		key := workload.Membership{ID: m.pick(m.users), Segment: m.pick(modelledTitles)}
		change := client.Change{Membership: client.Membership{ID: key.ID, Segment: key.Segment}, Remove: m.rand.IntN(2) == 0}
		if change.Remove {
			delete(m.held, key)
		} else {
			change.Expiry = client.UnixSeconds(time.Now().Unix() + (1+2*m.rand.Int64N(2))*86400)
			m.held[key] = max(m.held[key], int64(change.Expiry))
		}
		changes = append(changes, change)
	}
	m.check(m.client.WriteAll(m.t.Context(), slices.Values(changes)))
}

func (m *audienceModel) replace(title, with string) {
	m.check(m.client.Replace(m.t.Context(), title, with))
	for _, id := range m.users {
		m.held[workload.Membership{ID: id, Segment: title}] = m.held[workload.Membership{ID: id, Segment: with}]
		delete(m.held, workload.Membership{ID: id, Segment: with})
	}
}

// compare saves random audiences, and asks for their users in every way.
func (m *audienceModel) compare(when string) {
	ctx, now, saved := m.t.Context(), time.Now().Unix(), map[string]formula{}
	later := now + 2*86400
	for i := range 6 {
		f, name := m.draw(1+i%3), fmt.Sprint("a", i)
		saved[name] = f
		was, _ := m.client.SavedAudience(ctx, name) // if there is one
		m.check(m.client.SaveAudience(ctx, client.SavedAudience{Name: name, Expression: f.text, ETag: was.ETag}))
		want, count := m.usersOf(f, now), func(options ...client.ReadOption) int {
			counted, err := m.client.Audience(ctx, f.text, append(options, client.Linearizable())...)
			m.check(nil, err)
			return int(counted.UsersCount)
		}
		if got := [2]int{count(), count(client.AsOf(client.UnixSeconds(later)))}; got != [2]int{len(want), len(m.usersOf(f, later))} {
			m.t.Fatalf("%s, %s counts %v now and later, want %d now", when, f.text, got, len(want))
		}
		for way, got := range map[string][]string{"download": m.download(f.text), "pages": m.pages(f.text), "export": m.export(f.text)} {
			if !slices.Equal(got, want) {
				m.t.Fatalf("%s, the %s of %s:\n got %v\nwant %v", when, way, f.text, got, want)
			}
		}
		if got, want := m.download(f.text, client.AsOf(client.UnixSeconds(later))), m.usersOf(f, now, later); !slices.Equal(got, want) {
			m.t.Fatalf("%s, the later list of %s:\n got %v\nwant %v", when, f.text, got, want)
		}
	}
	for _, id := range m.users {
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(saved)), func(name string) bool { return !saved[name].has(id, now) })
		if got, err := m.client.UserAudiences(ctx, id, client.AllowEmptyExclusions()); err != nil || !slices.Equal(got, want) {
			m.t.Fatalf("%s, %s is in %v, %v; want %v", when, id, got, err, want)
		}
	}
	harness.Eventually(m.t, time.Minute, "the kept counts "+when, func() error {
		all, err := m.client.SavedAudiences(ctx)
		for _, a := range all {
			if want := len(m.usersOf(saved[a.Name], now)); a.AsOf == 0 || int(a.UsersCount) != want {
				return fmt.Errorf("%s is counted as %+v, want %d", a.Expression, a, want)
			}
		}
		return err
	})
}

// learnSamples asks for the samples once, by a segment that is emptied again. Everything else must agree with that answer.
func (m *audienceModel) learnSamples() {
	var all []client.Membership
	for _, id := range m.users {
		all = append(all, client.Membership{ID: id, Segment: "everybody"})
	}
	m.check(m.client.PutAll(m.t.Context(), slices.Values(all)))
	for _, sample := range modelledSamples {
		if m.samples[sample] = m.download("everybody AND " + sample); len(m.samples[sample]) == 0 || len(m.samples[sample]) == len(all) {
			m.t.Fatalf("%s has %d of %d users", sample, len(m.samples[sample]), len(all))
		}
	}
	m.check(m.client.Empty(m.t.Context(), "everybody"))
}

func TestCategoriesAndSamplesEqualAPlainMap(t *testing.T) {
	harness.ParallelLight(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	m := &audienceModel{
		site: startSite(t, harness.Settings{Shards: 2}), rand: rand.New(rand.NewPCG(seed, 0)),
		users: formatEach("u%03d", 120), held: workload.Model{}, samples: map[string][]string{},
	}
	var err error
	if m.client, err = client.New(client.Options{}, m.Nodes[0].Base); err != nil {
		t.Fatal(err)
	}
	defer m.client.Close()
	m.learnSamples()
	m.put(draft.First().Title("car:a"), "1d", "only-in-a-draft")
	m.write()
	m.compare("at first")

	restore := m.backUp()
	m.run("split", "3").Want(t, 0, "3 shards")
	m.write()
	m.replace("no:mail", "car:e:1")
	m.compare("after a split and a replacement")

	restore()
	m.compare("after a restore")
	m.rebuild(t.TempDir(), "restore", "--from", "postgres")
	m.write()
	m.compare("after a restore from PostgreSQL")
}

func TestCategoriesAndSamplesInASync(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("car:a", "30d", "ann", "bob")
	s.put("car:b", "30d", "cy")
	s.put("no:mail", "never", "bob")
	s.run("saved", "put", "cars", `car:* AND NOT no:* AND SAMPLE(100%, "all")`).Want(t, 0, "saved")
	s.run("saved", "sync", "cars", "--to", "car:all").Want(t, 1, "would be overwritten")
	s.run("saved", "sync", "cars", "--to", "vip").Want(t, 0, "")
	s.awaitMembers("ann", "cy")
	s.run("export", "--dsn", s.database, "--no-wait", "--audience", "car:* AND NOT no:*").Want(t, 0, "exported 2 users")
	s.run("export", "--dsn", s.database, "--no-wait", "--audience", "car:* AND SAMPLE(5%, x)").Want(t, 1, "only the cluster knows")

	if exported := s.run("export", "--dsn", s.database, "--audience", "car:*"); !strings.HasPrefix(exported.Stderr, "exported 3 users") {
		t.Errorf("an export of a category says %q", exported.Stderr)
	}

	s.run("empty", "no:mail").Want(t, 0, `the saved audience "cars" excludes "no:mail"`)
	s.run("members", "--saved", "cars").Want(t, 1, `excludes the category "no:*", which has no members`)
	s.run("export", "--dsn", s.database, "--saved", "cars").Want(t, 1, `excludes the category "no:*", which has no members`)
	s.wantReply("/users/ann/audiences", http.StatusOK, `"audiences":[]`)
}

func TestARowThatACategoryLacksRaisesAFinding(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("car:a", "30d", "ann", "bob")
	s.put("car:b", "30d", "cy")
	s.run("members", "car:*").Want(t, 0, "cy")
	postgres.Execute(t, s.database, `DELETE FROM users WHERE id = 'cy'`)
	s.run("members", "car:*", "--limit", "10").Want(t, 1, "PostgreSQL differs")
	s.AwaitFindings(time.Minute, "the segment that differs", func(found []finding.Finding) bool {
		return slices.ContainsFunc(found, func(f finding.Finding) bool { return slices.Equal(f.Segments, []string{"car:b"}) })
	})
	s.run("members", "car:*", "--limit", "1").Want(t, 1, "PostgreSQL differs")
	s.run("members", "car:a").Want(t, 0, "bob")
}
