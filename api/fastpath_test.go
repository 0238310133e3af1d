package api

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/node"
)

// routed is a server without a fast path, which needs the connections' sockets.
func routed(t *testing.T, town *town) *served {
	return serveOn(t, withoutSockets{listen(t)}, town, Options{})
}

type withoutSockets struct{ net.Listener }

func (l withoutSockets) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return struct{ net.Conn }{conn}, err
}

// Whatever the request, a client cannot tell whether the fast path or a route answered.
func TestTheFastPathAnswersAsTheRoutesDo(t *testing.T) {
	const record = `{"ID":"u1","segment":"sports"}`
	head := func(lines ...string) string {
		return "POST /users HTTP/1.1\r\n" + strings.Join(lines, "\r\n") + "\r\n\r\n"
	}
	length := fmt.Sprintf("Content-Length: %d", len(record))
	for name, c := range map[string]struct {
		request string
		plain   bool // the fast path answers it
	}{
		"plain":                    {requestText("POST", "/users", record, asJSON), true},
		"plain without a type":     {requestText("POST", "/users", record), true},
		"lower-case names":         {head("host: h", "content-type: application/json; charset=utf-8", strings.ToLower(length)) + record, true},
		"behind a proxy":           {head("Host: h", "X-Forwarded-For: 10.0.0.1", "Via: 1.1 lb", "Connection: keep-alive", length) + record, true},
		"with an expiry":           {requestText("POST", "/users", `{"ID":"u1","segment":"s","expiredSegment":1700000000}`), true},
		"space around":             {requestText("POST", "/users", " \r\n"+record), false},
		"escapes":                  {requestText("POST", "/users", `{"ID":"\u0041","segment":"s"}`), false},
		"raw UTF-8":                {requestText("POST", "/users", `{"ID":"Łódź","segment":"s"}`), true},
		"bad UTF-8":                {requestText("POST", "/users", "{\"ID\":\"\xff\",\"segment\":\"s\"}"), false},
		"a key twice":              {requestText("POST", "/users", `{"ID":"a","ID":"b","segment":"s"}`), false},
		"bytes after it":           {requestText("POST", "/users", record+"x"), false},
		"an array":                 {requestText("POST", "/users", "["+record+"]"), false},
		"a list of segments":       {requestText("POST", "/users", `{"ID":"u1","segments":["s","t"]}`), false},
		"NDJSON":                   {requestText("POST", "/users", record, asNDJSON), false},
		"another type":             {requestText("POST", "/users", record, "Content-Type: text/plain"), true},
		"compressed":               {requestText("POST", "/users", record, "Content-Encoding: gzip"), false},
		"too far ahead":            {requestText("POST", "/users", `{"ID":"u1","segment":"s","expiredSegment":99999999999}`), false},
		"too large":                {requestText("POST", "/users", `{"ID":"u1","segment":"s"`+strings.Repeat(" ", 70<<10)+"}"), false},
		"no body":                  {requestText("POST", "/users", ""), false},
		"a query":                  {requestText("POST", "/users?x=1", record), false},
		"another path":             {requestText("POST", "/users/", record), false},
		"HTTP/1.0":                 {"POST /users HTTP/1.0\r\nHost: h\r\n" + length + "\r\n\r\n" + record, false},
		"the last of a connection": {head("Host: h", "Connection: close", length) + record, false},
		"no host":                  {head(length) + record, false},
		"a host and a port":        {head("Host: counts-1.example:8000", length) + record, true},
		"a host that is none":      {head("Host: a b", length) + record, false},
		"a port that is none":      {head("Host: h:http", length) + record, false},
		"two ports":                {head("Host: a:1:2", length) + record, false},
		"a host in brackets":       {head("Host: [::1]:8000", length) + record, false},
		"two hosts":                {head("Host: h", "Host: i", length) + record, false},
		"two lengths":              {head("Host: h", length, "Content-Length: 1") + record, false},
		"a signed length":          {head("Host: h", fmt.Sprintf("Content-Length: +%d", len(record))) + record, false},
		"a length and chunks":      {head("Host: h", length, "Transfer-Encoding: chunked") + "0\r\n\r\n", false},
		"a folded header":          {head("Host: h", "X-Long: a", " b", length) + record, false},
		"a space before the colon": {head("Host : h", length) + record, false},

		"counts":                       {requestText("GET", "/segments/count", ""), true},
		"counts for a browser's fetch": {requestText("GET", "/segments/count", "", "User-Agent: x", "Accept: */*", "Connection: keep-alive"), true},
		"counts, perhaps compressed":   {requestText("GET", "/segments/count", "", "Accept-Encoding: gzip"), false},
		"counts, if they are others":   {requestText("GET", "/segments/count", "", `If-None-Match: "x"`), false},
		"counts of a version":          {requestText("GET", "/segments/count", "", "Headcount-Min-Version: 0:1"), false},
		"counts with a body":           {requestText("GET", "/segments/count", "", "Content-Length: 2") + "{}", false},
		"counts with an empty body":    {requestText("GET", "/segments/count", "", "Content-Length: 0"), false},
		"counts with a type":           {requestText("GET", "/segments/count", "", asJSON), false},
		"some counts":                  {requestText("GET", "/segments/count?limit=1", ""), false},
		"the head of counts":           {requestText("HEAD", "/segments/count", ""), false},
		"counts, and no host":          {"GET /segments/count HTTP/1.1\r\n\r\n", false},
	} {
		t.Run(name, func(t *testing.T) {
			one, other := newTown(), newTown()
			for _, town := range []*town{one, other} {
				for i := range 300 {
					town.people(map[string]int{fmt.Sprintf("segment %d", i): 1})
				}
			}
			with, without := serve(t, one, Options{}), routed(t, other)
			method, _, _ := strings.Cut(c.request, " ")
			got, want := with.raw(t, method, c.request), without.raw(t, method, c.request)
			got.header.Del("Date")
			want.header.Del("Date")
			if !reflect.DeepEqual(got, want) {
				t.Errorf("the reply is %v\nwant %v", got, want)
			}
			if !reflect.DeepEqual(one.snapshot(), other.snapshot()) {
				t.Errorf("held are %v, want %v", one.snapshot(), other.snapshot())
			}
			if plain := with.routed.Load() == 0; plain != c.plain {
				t.Errorf("the fast path answers it: %v, want %v", plain, c.plain)
			}
		})
	}
}

// Not only the fields: their order and their spelling too.
func TestTheFastPathWritesTheBytesOfTheRoutes(t *testing.T) {
	for _, request := range []string{
		requestText("POST", "/users", `{"ID":"u1","segment":"sports"}`),
		requestText("GET", "/segments/count", ""),
	} {
		with, without := serve(t, newTown(), Options{}), routed(t, newTown())
		for range 2 {
			if got, want := with.bytes(t, request), without.bytes(t, request); got != want {
				t.Errorf("the reply is\n%s\nwant\n%s", got, want)
			}
			with.Retire() // so that the replies end their connections
			without.Retire()
		}
	}
}

var dateLine = regexp.MustCompile(`\r\nDate: [^\r]*`)

// bytes returns all that comes for a request, without its date.
func (s *served) bytes(t *testing.T, request string) string {
	t.Helper()
	conn := s.dial(t)
	defer conn.Close()
	io.WriteString(conn, request)
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	reply, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return dateLine.ReplaceAllString(string(reply), "")
}

func TestTheFastPathReportsFailuresAsTheRoutesDo(t *testing.T) {
	for _, c := range []struct {
		status fsm.Status
		err    error
	}{
		{status: fsm.SegmentsFull},
		{status: 77},
		{err: &node.NotApplied{OutboxFull: true}},
		{err: &node.NotApplied{}},
		{err: &node.NotApplied{RetryAfter: 3 * time.Second, Reason: "no leader"}},
		{err: &node.Unknown{Reason: "reply lost"}},
		{err: &node.Refused{Reason: "not now"}},
		{err: errors.New("unforeseen")},
	} {
		refuse := func(fsm.Record) (fsm.Status, error) { return c.status, c.err }
		one, other := newTown(), newTown()
		one.refuse, other.refuse = refuse, refuse
		request := requestText("POST", "/users", `{"ID":"u1","segment":"sports"}`)
		got, want := serve(t, one, Options{}).raw(t, "POST", request), routed(t, other).raw(t, "POST", request)
		got.header.Del("Date")
		want.header.Del("Date")
		if !reflect.DeepEqual(got, want) {
			t.Errorf("status %d, %v: the reply is %v\nwant %v", c.status, c.err, got, want)
		}
	}
	for _, err := range []error{
		&node.NotApplied{RetryAfter: 3 * time.Second, Reason: "not loaded yet"},
		&node.Refused{},
		errors.New("unforeseen"),
	} {
		one, other := newTown(), newTown()
		one.readErr, other.readErr = err, err
		request := requestText("GET", "/segments/count", "")
		got, want := serve(t, one, Options{}).bytes(t, request), routed(t, other).bytes(t, request)
		if got != want {
			t.Errorf("%v: the reply is\n%s\nwant\n%s", err, got, want)
		}
	}
}

// What looks like a request is one only where a request may begin.
func TestABodyIsNotTakenForARequest(t *testing.T) {
	inner := requestText("POST", "/users", `{"ID":"smuggled","segment":"sports"}`)
	for name, c := range map[string]struct {
		parts    []string // written one after the other
		statuses []int
	}{
		"a body that comes late": {
			[]string{fmt.Sprintf("POST /nothing HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n", len(inner)), inner},
			[]int{404},
		},
		"a header that comes in two parts, behind a request": {
			[]string{requestText("GET", "/healthz", "") + "POST /nothing HTTP/1.1\r\nHost: h\r\nX-A: b\r\n", fmt.Sprintf("Content-Length: %d\r\n\r\n", len(inner)), inner},
			[]int{200, 404},
		},
		"a body that comes late, behind plain writes": {
			[]string{
				requestText("POST", "/users", `{"ID":"u1","segment":"s"}`),
				fmt.Sprintf("POST /users HTTP/1.1\r\nHost: h\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n", len(inner)), inner,
			},
			[]int{201, 400},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, newTown(), Options{})
			conn := s.dial(t)
			defer conn.Close()
			for _, part := range c.parts {
				io.WriteString(conn, part)
				time.Sleep(20 * time.Millisecond) // so that it is read by itself
			}
			replies := bufio.NewReader(conn)
			for _, status := range c.statuses {
				if got := readReply(t, replies, "POST"); got.status != status {
					t.Errorf("%v, want %d", got, status)
				}
			}
			for key := range s.town.snapshot() {
				if strings.Contains(fmt.Sprint(key), "smuggled") {
					t.Errorf("%v is held", key)
				}
			}
		})
	}
}

func TestTimesAreKeptAfterPlainRequests(t *testing.T) {
	testenv.Timed(t)
	s := serve(t, newTown(), Options{ReadTimeout: 500 * time.Millisecond, IdleTimeout: time.Second})
	write := requestText("POST", "/users", `{"ID":"u1","segment":"s"}`)

	slow := s.dial(t)
	defer slow.Close()
	replies := bufio.NewReader(slow)
	for range 2 {
		io.WriteString(slow, write)
		readReply(t, replies, "POST")
	}
	io.WriteString(slow, write[:30]) // and no more
	if got := readReply(t, replies, "POST"); got.status != 408 {
		t.Errorf("half a request after plain ones: %v", got)
	}

	idle := s.dial(t)
	defer idle.Close()
	began := time.Now() // the reply leaves later, and comes later still
	io.WriteString(idle, write)
	replies = bufio.NewReader(idle)
	readReply(t, replies, "POST")
	if _, err := replies.ReadByte(); err != io.EOF {
		t.Errorf("an idle connection: %v, want its end", err)
	}
	if took := time.Since(began); took < time.Second {
		t.Errorf("an idle connection was closed after %v", took)
	}
}

// The idle time begins with the reply, though the connection is read meanwhile.
func TestASlowWriteLeavesTheIdleTime(t *testing.T) {
	testenv.Timed(t)
	const idle = 200 * time.Millisecond
	town := newTown()
	written := make(chan time.Time, 1)
	town.refuse = func(fsm.Record) (fsm.Status, error) {
		time.Sleep(2 * idle) // the slow write itself
		written <- time.Now()
		return fsm.Created, nil
	}
	s := serve(t, town, Options{IdleTimeout: idle})
	conn := s.dial(t)
	defer conn.Close()
	replies := bufio.NewReader(conn)
	io.WriteString(conn, requestText("POST", "/users", `{"ID":"u1","segment":"s"}`))
	readReply(t, replies, "POST")
	if _, err := replies.ReadByte(); err != io.EOF {
		t.Errorf("an idle connection: %v, want its end", err)
	}
	if took := time.Since(<-written); took < idle {
		t.Errorf("the connection was closed %v after the write", took)
	}
}

// What comes behind a request that ends its connection is not done.
func TestNothingIsDoneAfterTheLastReply(t *testing.T) {
	town := newTown()
	arrived, release := town.holdPut()
	s := serve(t, town, Options{})
	conn := s.dial(t)
	defer conn.Close()
	io.WriteString(conn, requestText("POST", "/users", `{"ID":"u1","segment":"s"}`))
	<-arrived
	io.WriteString(conn, requestText("DELETE", "/users/u1", ""))
	time.Sleep(50 * time.Millisecond) // so that it has been read
	stopped := make(chan error, 1)
	go func() { stopped <- s.Shutdown(context.Background()) }()
	waitFor(t, "the port is closed", func() bool {
		conn, err := net.Dial("tcp", s.address)
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	close(release)
	if got := readReply(t, bufio.NewReader(conn), "POST"); got.status != 201 {
		t.Errorf("%v", got)
	}
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	if len(town.snapshot()) != 1 {
		t.Error("a request was done that was never answered")
	}
}

// fasthttp's write deadline of long ago does not cut the reply to a plain request.
func TestTheFastPathHeedsNoDeadlineButItsOwn(t *testing.T) {
	testenv.Timed(t)
	const timeout = 500 * time.Millisecond
	s := serve(t, newTown(), Options{WriteTimeout: timeout})
	conn := s.dial(t)
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for _, path := range []string{"/segments/count", "/healthz", "/segments/count"} {
		io.WriteString(conn, requestText("GET", path, ""))
		if got := readReply(t, replies, "GET"); got.status != 200 {
			t.Errorf("%s: %v", path, got)
		}
		time.Sleep(timeout * 5 / 4)
	}
}

// A client that is gone has sent nothing malformed.
func TestAResetIsNoRequest(t *testing.T) {
	s := serve(t, newTown(), Options{})
	conn := s.dial(t)
	io.WriteString(conn, requestText("POST", "/users", `{"ID":"u1","segment":"s"}`))
	readReply(t, bufio.NewReader(conn), "POST")
	conn.(*net.TCPConn).SetLinger(0)
	conn.Close()
	for s.http.GetOpenConnectionsCount() > 0 {
		time.Sleep(time.Millisecond)
	}
	if got := s.do(t, "GET", "/metrics", ""); strings.Contains(got.body, `route="malformed"`) {
		t.Errorf("%v", got)
	}
}

// fasthttp sends these under the write deadline of the last reply, unless it is renewed.
func TestWhatComesLateIsAnswered(t *testing.T) {
	testenv.Timed(t)
	const timeout = 500 * time.Millisecond
	for request, want := range map[string]string{
		"what?\r\n\r\n": "HTTP/1.1 400 ",
		"POST /users HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 26\r\n\r\n": "HTTP/1.1 100 ",
	} {
		s := serve(t, newTown(), Options{WriteTimeout: timeout})
		conn := s.dial(t)
		defer conn.Close()
		replies := bufio.NewReader(conn)
		io.WriteString(conn, requestText("GET", "/healthz", ""))
		readReply(t, replies, "GET")
		time.Sleep(timeout * 5 / 4)
		io.WriteString(conn, request)
		if line, err := replies.ReadString('\n'); err != nil || !strings.HasPrefix(line, want) {
			t.Errorf("%q, %v, want %q", line, err, want)
		}
	}
}
