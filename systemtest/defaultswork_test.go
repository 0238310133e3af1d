package systemtest

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"headcount/client"
	"headcount/systemtest/internal/harness"
)

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// command runs a command against the nodes, beginning with any of them.
func (s *shop) command(random *rand.Rand, args ...string) (stdout string, ok bool) {
	first := random.IntN(len(s.urls))
	urls := strings.Join(slices.Concat(s.urls[first:], s.urls[:first]), ",")
	result := harness.CommandWith(s.t, []string{"HEADCOUNT_URL=" + urls}, args...)
	if result.Status == 2 {
		s.t.Errorf("%v: %s", args, result.Stderr)
	}
	return result.Stdout, result.Status == 0
}

// file writes the input of a command.
func (s *shop) file(name, text string) string {
	path := filepath.Join(s.Dir, name+".csv")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Error(err)
	}
	return path
}

// insist repeats a write until it is acknowledged, and reports whether it was.
func (s *shop) insist(ctx context.Context, write func() bool) bool {
	for deadline := time.Now().Add(harness.Scaled(time.Minute)); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if write() {
			return true
		} else if time.Now().After(deadline) {
			s.t.Error("a write has failed for a minute")
			break
		}
	}
	return false
}

// visit takes a new user to some fate, and at once asks any node about them.
func (s *shop) visit(ctx context.Context, random *rand.Rand) {
	p, u, id := s.promises, &promise{fate: fate(random.IntN(int(fates)))}, fmt.Sprintf("u%016x", random.Uint64())
	p.with(func() { p.users[id] = u })
	if u.fate == optsOutFirst && !s.optOut(ctx, random, id, u) {
		return
	}
	writer := pick(random, s.writers)
	writer.Add(ctx, client.Membership{ID: id, Segment: "news"})
	if u.fate != isErased {
		p.with(func() { p.known = append(p.known, id) })
	}
	if random.IntN(4) > 0 {
		_, _ = writer.Flush(ctx) // the user meets the same fate as a member or not
	}
	switch u.fate {
	case optsOut:
		s.optOut(ctx, random, id, u)
	case optsOutAndIsErased:
		if s.optOut(ctx, random, id, u) {
			s.erase(ctx, random, id, u, "none")
		}
	case isSuppressed:
		s.erase(ctx, random, id, u, "never")
	case isErased:
		s.clocks.RLock()
		writer.Add(ctx, client.Membership{ID: id, Segment: "news"}) // the erasure overtakes it
		s.erase(ctx, random, id, u, "none")
		s.clocks.RUnlock()
	}
	asked := p.now()
	if names, err := pick(random, s.clients).UserAudiences(ctx, id); err == nil && len(names) > 0 {
		p.judgeMembers("the audience in a lookup", []string{id}, asked, asked)
	}
}

func (s *shop) optOut(ctx context.Context, random *rand.Rand, id string, u *promise) bool {
	acknowledged := s.insist(ctx, func() bool {
		if random.IntN(3) == 0 {
			_, ok := s.command(random, "put", id, "optout")
			return ok
		}
		_, err := pick(random, s.clients).Put(ctx, client.Membership{ID: id, Segment: "optout"})
		return err == nil
	})
	if acknowledged {
		s.promises.acknowledge("opt-out", &u.optedOut)
		s.lookUp(ctx, random, id)
	}
	return acknowledged
}

// erase erases a user in any of the three ways. The commands demand a choice of suppression.
func (s *shop) erase(ctx context.Context, random *rand.Rand, id string, u *promise, suppress string) {
	s.promises.with(func() { u.erasing = true })
	acknowledged := s.insist(ctx, func() (ok bool) {
		switch way := random.IntN(4); {
		case way < 2 && suppress == "none":
			_, err := pick(random, s.clients).Erase(ctx, id) // a plain DELETE
			return err == nil
		case way%2 == 0:
			_, ok = s.command(random, "rm", id, "--suppress", suppress)
		default:
			_, ok = s.command(random, "erase", "--suppress", suppress, s.file(id, "id\n"+id+"\n"))
		}
		return ok
	})
	if acknowledged {
		s.promises.acknowledge("erasure", &u.erased)
		s.lookUp(ctx, random, id)
	}
}

func (s *shop) knownUsers() (ids []string) {
	s.promises.with(func() { ids = slices.Clone(s.promises.known) })
	return ids
}

// tagAgain is a site that has not heard who has left.
func (s *shop) tagAgain(ctx context.Context, random *rand.Rand) {
	if ids := s.knownUsers(); len(ids) > 0 {
		pick(random, s.writers).Add(ctx, client.Membership{ID: pick(random, ids), Segment: "news"})
	}
}

// importAll is a source that has not heard who has left.
func (s *shop) importAll(_ context.Context, random *rand.Rand) {
	ids := s.knownUsers()
	if len(ids) == 0 {
		return
	}
	text := "id,segment,expires_at\n" + strings.Join(ids, ",news,never\n") + ",news,never\n"
	if _, ok := s.command(random, "import", s.file("source", text)); ok {
		s.promises.count("import")
	}
}

func (s *shop) sync(_ context.Context, random *rand.Rand) bool {
	p, began := s.promises, s.promises.now()
	_, ok := s.command(random, "saved", "sync", "reachable", "--to", reachableNow)
	if ok {
		p.with(func() { p.synced = began })
		p.count("sync")
	}
	return ok
}

func (s *shop) lookUp(ctx context.Context, random *rand.Rand, id string) {
	asked := s.promises.now()
	if found, err := pick(random, s.clients).User(ctx, id); err == nil {
		s.promises.judgeLookup(found, asked)
	}
}

// lookUpAll asks about users from all of the run.
func (s *shop) lookUpAll(ctx context.Context, random *rand.Rand) {
	var ids []string
	s.promises.with(func() {
		for id := range s.promises.users {
			ids = append(ids, id)
		}
	})
	asked := s.promises.now()
	found, err := pick(random, s.clients).Users(ctx, ids[:min(len(ids), 500)])
	for _, user := range found {
		s.promises.judgeLookup(user, asked)
	}
	if err == nil && slices.ContainsFunc(found, func(u client.User) bool { return len(u.Segments) > 0 }) {
		s.promises.count("lookup")
	}
}

// anAudience returns an expression, and the moment up to which it excludes those who have opted out.
func (s *shop) anAudience(random *rand.Rand) (expression string, optedOut moment) {
	p := s.promises
	p.mu.Lock()
	defer p.mu.Unlock()
	switch random.IntN(6) {
	case 0:
		return "news", 0
	case 1:
		return reachableNow, p.synced
	case 2:
		return "news AND NOT optuot", p.latest // its author means the opt-outs
	}
	return reachable, p.latest
}

func (s *shop) list(ctx context.Context, random *rand.Rand) {
	expression, optedOut := s.anAudience(random)
	asked := s.promises.now()
	var ids []string
	if random.IntN(3) == 0 {
		if stdout, ok := s.command(random, "members", expression); ok {
			ids = strings.Fields(stdout)
		}
	} else if page, _, err := pick(random, s.clients).Members(ctx, expression); err == nil {
		ids = page
	}
	s.promises.judgeMembers("a list of "+expression, ids, asked, optedOut)
	if len(ids) > 0 && expression == reachable {
		s.promises.count("list")
	}
}

func (s *shop) exportAudience(_ context.Context, random *rand.Rand) {
	expression, optedOut := s.anAudience(random)
	s.export(random, "export", optedOut, "--audience", expression)
}

func (s *shop) exportTable(_ context.Context, random *rand.Rand) {
	s.export(random, "export of the table", 0)
}

func (s *shop) export(random *rand.Rand, what string, optedOut moment, args ...string) {
	asked := s.promises.now()
	stdout, ok := s.command(random, append([]string{"export", "--dsn", s.database}, args...)...)
	if !ok || stdout == "" {
		return
	}
	var ids []string
	for line := range strings.Lines(stdout) {
		var m struct{ ID string }
		if err := json.Unmarshal([]byte(line), &m); err != nil {
			s.t.Errorf("%s has the line %q: %v", what, line, err)
		}
		ids = append(ids, m.ID)
	}
	s.promises.judgeMembers(fmt.Sprint(what, args), ids, asked, optedOut)
	s.promises.count(what)
}
