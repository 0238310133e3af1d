package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/internal/testenv/corpus"
)

const kindEcho Kind = 1

type peerOptions struct {
	cluster  string
	node     string
	instance Instance
	expects  Instance // of every node
	hasData  bool
	handle   Handler
}

func startPeer(t *testing.T, o peerOptions) (*Transport, string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if o.cluster == "" {
		o.cluster = "test"
	}
	if o.node == "" {
		o.node = "b"
	}
	p := New(Config{
		Cluster: o.cluster, Node: o.node, Instance: o.instance, Listener: ln,
		InstanceOf:        func(string) Instance { return o.expects },
		AcceptUnaddressed: func() bool { return o.hasData },
		Logger:            slog.New(slog.DiscardHandler),
	})
	if o.handle != nil {
		p.Handle(kindEcho, o.handle)
	}
	p.Serve()
	t.Cleanup(func() { _ = p.Close() }) // some tests close it themselves
	return p, ln.Addr().String()
}

func echo(_ context.Context, payload []byte) ([]byte, error) { return payload, nil }

func TestRequestsOverlapOnOneConnection(t *testing.T) {
	_, address := startPeer(t, peerOptions{handle: func(_ context.Context, payload []byte) ([]byte, error) {
		time.Sleep(time.Duration(payload[0]) * time.Millisecond) // so that replies overtake each other
		return payload, nil
	}})
	a, _ := startPeer(t, peerOptions{})
	var calls sync.WaitGroup
	for i := range 200 {
		calls.Go(func() {
			sent := bytes.Repeat([]byte{byte(i * 7 % 20)}, 1+i*100)
			got, err := a.Call(t.Context(), address, kindEcho, sent)
			if err != nil || !bytes.Equal(got, sent) {
				t.Errorf("call %d: %d bytes of %d, %v", i, len(got), len(sent), err)
			}
		})
	}
	calls.Wait()
}

func TestFailuresSayWhetherThePeerSawTheRequest(t *testing.T) {
	a, _ := startPeer(t, peerOptions{})
	hanging := make(chan struct{}, 2) // those below
	b, address := startPeer(t, peerOptions{handle: func(ctx context.Context, payload []byte) ([]byte, error) {
		if string(payload) == "fail" {
			return nil, errors.New("it would not do")
		}
		hanging <- struct{}{}
		<-ctx.Done()
		return nil, ctx.Err()
	}})
	var remote *RemoteError
	if _, err := a.Call(t.Context(), address, kindEcho, []byte("fail")); !errors.As(err, &remote) || remote.Text != "it would not do" {
		t.Errorf("a handler's failure: %v", err)
	}
	if _, err := a.Call(t.Context(), address, KindRaft-1, nil); !errors.As(err, &remote) {
		t.Errorf("a request of no known kind: %v", err)
	}
	brief, cancel := context.WithCancel(t.Context())
	go func() { <-hanging; cancel() }()
	if _, err := a.Call(brief, address, kindEcho, []byte("hang")); !errors.Is(err, ErrNoReply) {
		t.Fatalf("a reply that does not come: %v", err)
	}
	ended := make(chan error, 1)
	go func() {
		_, err := a.Call(t.Context(), address, kindEcho, []byte("hang"))
		ended <- err
	}()
	<-hanging
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; !errors.Is(err, ErrNoReply) && !errors.As(err, &remote) {
		t.Errorf("a peer that ended: %v", err)
	}
	// The handler's answer may come before the end of the connection is seen: then
	// one more request goes out on it, and nobody can say whether it was read.
	_, err := a.Call(t.Context(), address, kindEcho, nil)
	if errors.Is(err, ErrNoReply) {
		_, err = a.Call(t.Context(), address, kindEcho, nil)
	}
	if !errors.Is(err, ErrNotSent) {
		t.Errorf("a peer that is gone: %v", err)
	}
	if _, err := a.Call(t.Context(), address, kindEcho, make([]byte, RequestBytesMax+1)); !errors.Is(err, ErrNotSent) {
		t.Errorf("a request that is too large: %v", err)
	}
}

// A frozen peer accepts connections and says nothing. Nobody waits for it for longer than they
// want to, and all wait for the same connection.
func TestFrozenPeerHoldsUpNobody(t *testing.T) {
	testenv.Timed(t)
	frozen, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	a, _ := startPeer(t, peerOptions{})
	began := time.Now()
	var calls sync.WaitGroup
	for range 20 {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			if _, err := a.Call(ctx, frozen.Addr().String(), kindEcho, nil); !errors.Is(err, ErrNotSent) || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%v, want %v, as its time is over", err, ErrNotSent)
			}
		})
	}
	calls.Wait()
	if waited := time.Since(began); waited >= dialTimeout {
		t.Errorf("they waited for %v", waited)
	}
	for connections := 0; ; connections++ {
		if err := frozen.SetDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		conn, err := frozen.Accept()
		if err != nil {
			if connections != 1 {
				t.Errorf("%d connections were made, want 1", connections)
			}
			return
		}
		defer conn.Close()
	}
}

// Who gives a request up at once has not learnt that the peer is silent; who waited long has.
func TestOnlyASilentPeerLosesItsConnection(t *testing.T) {
	testenv.Timed(t)
	_, address := startPeer(t, peerOptions{handle: func(ctx context.Context, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}})
	a, _ := startPeer(t, peerOptions{})
	giveUpAfter := func(d time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), d)
		defer cancel()
		if _, err := a.Call(ctx, address, kindEcho, nil); !errors.Is(err, ErrNoReply) {
			t.Errorf("after %v: %v, want %v", d, err, ErrNoReply)
		}
	}
	kept, err := a.caller(t.Context(), route{address, carriesRequests})
	if err != nil {
		t.Fatal(err)
	}
	giveUpAfter(silenceMax / 10)
	if kept.ended() {
		t.Error("a request that was given up at once cost the connection")
	}
	other := make(chan error)
	go func() {
		_, err := a.Call(t.Context(), address, kindEcho, nil)
		other <- err
	}()
	giveUpAfter(silenceMax + 100*time.Millisecond)
	if !kept.ended() {
		t.Error("the connection to a silent peer is kept")
	}
	if err := <-other; !errors.Is(err, ErrNoReply) {
		t.Errorf("the other request: %v, want %v", err, ErrNoReply)
	}
}

// What waits in this machine's buffers when a peer is given up must not reach it later: whoever
// asked may have asked others for the opposite since.
func TestNothingIsSentAfterItIsGivenUp(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	frozen, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()

	c := newCaller(conn)
	payload := make([]byte, 64<<10)
	var calls sync.WaitGroup
	for !c.ended() { // until the buffers are full, and longer
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), silenceMax+100*time.Millisecond)
			defer cancel()
			if _, err := c.call(ctx, kindEcho, payload, false); err == nil {
				t.Error("a reply from nobody")
			}
		})
		time.Sleep(time.Millisecond)
	}
	calls.Wait()
	if read, err := io.Copy(io.Discard, frozen); err == nil {
		t.Errorf("the peer was sent all %d bytes, and a proper end", read)
	}
}

func TestPeerThatComesBackIsReachedAgain(t *testing.T) {
	a, _ := startPeer(t, peerOptions{})
	b, address := startPeer(t, peerOptions{handle: echo})
	if _, err := a.Call(t.Context(), address, kindEcho, []byte("1")); err != nil {
		t.Fatal(err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	again := New(Config{Cluster: "test", Listener: ln, Logger: slog.New(slog.DiscardHandler)})
	again.Handle(kindEcho, echo)
	again.Serve()
	defer again.Close()
	for deadline := time.Now().Add(patience); ; {
		if _, err = a.Call(t.Context(), address, kindEcho, []byte("2")); err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("not reached again: %v", err)
		}
	}
}

func TestStreamsThatMustNotBeAreRefused(t *testing.T) {
	self, other := Instance{1}, Instance{2}
	for _, c := range []struct {
		name          string
		dialler, peer peerOptions
		closed        bool // the peer has not opened the group
		refusal       string
	}{
		{name: "another cluster", dialler: peerOptions{cluster: "prod", expects: self}, peer: peerOptions{instance: self}, refusal: `cluster "test"`},
		{name: "another node", dialler: peerOptions{expects: self}, peer: peerOptions{node: "c", instance: self, hasData: true}, refusal: `node "c", not "b"`},
		{name: "another data directory", dialler: peerOptions{expects: other}, peer: peerOptions{instance: self, hasData: true}, refusal: "another data directory"},
		{name: "nobody expected, nothing on disk", peer: peerOptions{instance: self}, refusal: "no data yet"},
		{name: "a group that is not open", dialler: peerOptions{expects: self}, peer: peerOptions{instance: self}, closed: true, refusal: "not open"},
		{name: "expected", dialler: peerOptions{expects: self}, peer: peerOptions{instance: self}},
		{name: "nobody expected, but data on disk", peer: peerOptions{instance: self, hasData: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, _ := startPeer(t, c.dialler)
			b, address := startPeer(t, c.peer)
			from, err := a.Group(3)
			if err != nil {
				t.Fatal(err)
			}
			if !c.closed {
				to, err := b.Group(3)
				if err != nil {
					t.Fatal(err)
				}
				go echoOnce(to)
			}
			conn, err := from.Dial(raft.ServerAddress(To("b", address)), 5*time.Second)
			if c.refusal != "" {
				if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), c.refusal) {
					t.Fatalf("dialling: %v", err)
				}
				return
			}
			if err != nil {
				t.Fatalf("dialling: %v", err)
			}
			defer conn.Close()
			if _, err := conn.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func echoOnce(ln net.Listener) {
	conn, err := ln.Accept()
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = io.CopyN(conn, conn, 1) // the dialler sees it if it fails
}

func TestGarbageOnThePortHarmsNobody(t *testing.T) {
	_, address := startPeer(t, peerOptions{handle: echo})
	for _, garbage := range []string{
		"GET / HTTP/1.1\r\nHost: x\r\n\r\n aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
		string(magic[:]),
		string(header{carries: 9, cluster: "test"}.append(nil)),
		string(header{carries: carriesRequests, cluster: "test"}.append(nil)) + "\xff\xff\xff\xff\xff\xff\xff\xff\x01\xff\xff\xff\xff",
	} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = conn.Write([]byte(garbage))   // likewise
		_ = conn.(*net.TCPConn).CloseWrite() // the peer may have hung up already
		_, _ = io.Copy(io.Discard, conn)     // until the peer hangs up
		_ = conn.Close()
	}
	a, _ := startPeer(t, peerOptions{})
	if _, err := a.Call(t.Context(), address, kindEcho, []byte("still there")); err != nil {
		t.Error(err)
	}
}

func FuzzReadHeader(f *testing.F) {
	f.Add(header{carries: carriesRaft, group: 7, instance: Instance{9}, cluster: "test", node: "n1"}.append(nil))
	f.Add(header{carries: carriesTunnel, cluster: "test", node: "n1", target: "n2", targetAddress: "n2:8001"}.append(nil))
	f.Add([]byte("GET / HTTP/1.1"))
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		h, err := readHeader(bytes.NewReader(data))
		if err != nil {
			return
		}
		if again := h.append(nil); !bytes.HasPrefix(data, again) {
			t.Errorf("%x was read as %+v, which is %x", data, h, again)
		}
	})
}

func FuzzReadFrame(f *testing.F) {
	for _, size := range []int{0, 1, 300} {
		var head [frameHeaderBytes]byte
		binary.LittleEndian.PutUint32(head[9:], uint32(size))
		f.Add(fmt.Appendf(head[:], "%0*d", size, 0))
	}
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _, payload, err := readFrame(bytes.NewReader(data))
		if err == nil && !bytes.HasPrefix(data[frameHeaderBytes:], payload) {
			t.Errorf("payload %x of %x", payload, data)
		}
	})
}

func TestRequestsOfRaftAreCheckedLikeStreams(t *testing.T) {
	b, address := startPeer(t, peerOptions{instance: Instance{1}})
	b.Handle(KindRaft, echo)
	second := errors.New("a second process")
	for name, c := range map[string]struct {
		to           string
		expects      Instance
		before, want error
	}{
		"the right instance": {To("b", address), Instance{1}, nil, nil},
		"another instance":   {To("b", address), Instance{2}, nil, ErrRefused},
		"no instance":        {To("b", address), Instance{}, nil, ErrRefused},
		"no node":            {address, Instance{1}, nil, ErrRefused},
		"BeforeStream fails": {To("b", address), Instance{1}, second, second},
	} {
		a, _ := startPeer(t, peerOptions{expects: c.expects})
		a.config.BeforeStream = func(context.Context, string) error { return c.before }
		if _, err := a.Call(t.Context(), c.to, KindRaft, nil); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestHalfAFrameEndsItsConnection(t *testing.T) {
	t.Parallel()
	_, address := startPeer(t, peerOptions{})
	request, err := net.Dial("tcp", address)
	must(t, err)
	defer request.Close()
	must(t, introduce(request, header{carries: carriesRequests, cluster: "test"}))
	dialled, reply, err := socketPair()
	must(t, err)
	defer reply.Close()
	go newCaller(dialled).readLoop()

	halves := map[string]net.Conn{"request": request, "reply": reply}
	for _, conn := range halves {
		_, err := conn.Write(make([]byte, frameHeaderBytes/2))
		must(t, errors.Join(err, conn.SetDeadline(time.Now().Add(patience))))
	}
	for name, conn := range halves {
		if _, err := io.ReadAll(conn); os.IsTimeout(err) {
			t.Errorf("the peer still waits for the rest of a %s", name)
		}
	}
}
