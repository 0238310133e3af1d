package client_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
)

func TestAudiencesLookupsAndPages(t *testing.T) {
	server := clienttest.New(t)
	c := newClient(t, client.Options{}, server.URL)
	ctx, soon, later := t.Context(), client.At(time.Now().Add(time.Hour)), client.UnixSeconds(4070908800)
	const awkward = `rock or "pop" \`
	for _, m := range []client.Membership{
		{ID: "u/1", Segment: awkward, Expiry: later},
		{ID: "u2", Segment: awkward, Expiry: later},
		{ID: "u2", Segment: "optout", Expiry: soon},
		{ID: "u2", Segment: "news", Expiry: soon},
	} {
		if _, err := c.Put(ctx, m); err != nil {
			t.Fatal(err)
		}
	}
	expression := client.Quote(awkward) + " AND NOT optout"
	for _, c := range []struct{ got, want string }{
		{fmt.Sprint(c.Audience(ctx, expression)), "{1 []} <nil>"},
		{fmt.Sprint(c.Audience(ctx, expression, client.AsOf(soon))), "{2 [optout]} <nil>"},
		{fmt.Sprint(c.AudienceSegments(ctx, client.Quote(awkward), client.Limit(1))), "{{2 []} [{news 1}]} <nil>"},
		{fmt.Sprint(c.Member(ctx, "u/1", awkward)), "4070908800 true <nil>"},
		{fmt.Sprint(c.Member(ctx, "u/1", "news")), "0 false <nil>"},
		{fmt.Sprint(c.Users(ctx, []string{"u9", "u/1"})), "[{u9 [] 0} {u/1 [{" + awkward + " 4070908800}] 0}] <nil>"},
		{fmt.Sprint(c.Users(ctx, nil)), "[] <nil>"},
		{fmt.Sprint(c.Counts(ctx, client.Prefix("rock or"))), "[{" + awkward + " 2}] <nil>"},
		{fmt.Sprint(c.Counts(ctx, client.After(""), client.Limit(1))), "[{news 1}] <nil>"},
		{fmt.Sprint(c.Counts(ctx, client.After("news"), client.Limit(1))), "[{optout 1}] <nil>"},
	} {
		if c.got != c.want {
			t.Errorf("%s, want %s", c.got, c.want)
		}
	}
}

func TestManyUsersAreLookedUpInBatches(t *testing.T) {
	server := clienttest.New(t)
	ids := make([]string, 2001)
	for i := range ids {
		ids[i] = fmt.Sprint("u", i)
	}
	users, err := newClient(t, client.Options{}, server.URL).Users(t.Context(), ids, client.Linearizable())
	if err != nil || len(users) != len(ids) || len(server.Requests()) != 3 {
		t.Fatalf("%d users in %d requests: %v", len(users), len(server.Requests()), err)
	}
	for i, user := range users {
		if user.ID != ids[i] || server.Requests()[i/1000].URL.RawQuery != "consistency=linearizable" {
			t.Fatalf("user %d is %q, asked for by %v", i, user.ID, server.Requests()[i/1000].URL)
		}
	}
}

// A lost reply would end the round of a write, and make its outcome unknown.
func TestAPostThatReadsFailsLikeARead(t *testing.T) {
	for name, read := range map[string]func(c *client.Client, name string) error{
		"audience": func(c *client.Client, title string) error {
			_, err := c.Audience(t.Context(), client.Quote(title))
			return err
		},
		"lookup": func(c *client.Client, id string) error { _, err := c.Users(t.Context(), []string{id}); return err },
	} {
		first, second := clienttest.New(t), clienttest.New(t)
		c := newClient(t, client.Options{}, first.URL, second.URL)
		first.FailNext(clienttest.Fault{}, clienttest.Fault{Status: 504})
		if err := read(c, "a"); err != nil {
			t.Errorf("%s: the next node is not asked: %v", name, err)
		}
		second.FailNext(clienttest.Fault{Status: 504})
		if err := read(c, "a"); err == nil || errors.Is(err, client.ErrUnknown) || errors.Is(err, client.ErrNotApplied) {
			t.Errorf("%s: %v, want the error of a read", name, err)
		}
		if err := read(c, "a\xff"); err == nil || !strings.Contains(err.Error(), "not valid UTF-8") {
			t.Errorf("%s of invalid UTF-8: %v", name, err)
		}
	}
}
