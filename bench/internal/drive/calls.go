package main

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/internal/population"
)

// call is a request without a body, and the check of its reply.
type call struct {
	method, path string
	check        func(reply []byte) error
}

// caller makes a call for each membership that it is given.
type caller struct {
	*connection
	next func(*workload, membership) call
}

// openCalls opens callers of the addresses in turn.
func openCalls(addresses []string, next func(*workload, membership) call) opener {
	return func(_ context.Context, number int, w workload) (sender, error) {
		c := newConnection(addresses[number%len(addresses)], w, replyTimeout)
		return caller{c, next}, c.get("/healthz") // so that no call waits for the connection
	}
}

func (c caller) send(batch []membership, due time.Time, t *tally) (pause time.Duration) {
	call := c.next(&c.load, batch[0])
	c.read.Header.SetMethod(call.method)
	if err := c.get(call.path); err != nil {
		t.failed(err)
		return errorPause
	}
	took := time.Since(due)
	if c.reply.StatusCode() == 200 && t.wrong(call.check(c.reply.Body())) || t.replied(&c.reply, took, 1, false) != acknowledged {
		return errorPause
	}
	return 0
}

// wrong counts the result of a check if it is an error, and reports whether it is.
func (t *tally) wrong(err error) bool {
	if err != nil {
		t.add("wrong answer", 1, true, err.Error())
	}
	return err != nil
}

func userPath(w *workload, m membership) string { return string(w.appendID([]byte("/users/"), m)) }

func lookUpUser(w *workload, m membership) call {
	return call{fasthttp.MethodGet, userPath(w, m), func(reply []byte) error {
		return checkSegments(w.people, int(m.user), reply, `"title":"s`)
	}}
}

func eraseUser(w *workload, m membership) call {
	return call{fasthttp.MethodDelete, userPath(w, m), func(reply []byte) error {
		if !bytes.Contains(reply, []byte(`"erased"`)) {
			return fmt.Errorf("an erasure got %s", reply)
		}
		return nil
	}}
}

// checkSegments checks that a reply lists exactly the segments of a user of a skewed population, whose titles are an s
// and a number. The mark is what comes before each number. Decoding the reply instead would take about as much processor
// time as the lookup, and on the same processors.
func checkSegments(people *population.Population, user int, reply []byte, mark string) error {
	want := people.AppendOf(make([]population.Membership, 0, population.SegmentsPerUser), user)
	for _, rest, more := bytes.Cut(reply, []byte(mark)); more; _, rest, more = bytes.Cut(rest, []byte(mark)) {
		number := 0
		for ; len(rest) > 0 && '0' <= rest[0] && rest[0] <= '9'; rest = rest[1:] {
			number = 10*number + int(rest[0]-'0')
		}
		at := slices.IndexFunc(want, func(m population.Membership) bool { return m.Segment == number-1 })
		if at < 0 {
			return fmt.Errorf("user %s is listed in s%d once too often", population.AppendID(nil, user), number)
		}
		want[at] = want[0]
		want = want[1:]
	}
	if len(want) > 0 {
		return fmt.Errorf("user %s is not listed in %s", population.AppendID(nil, user), people.Titles[want[0].Segment])
	}
	return nil
}
