package raftgroup

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/rafttest"
)

// never is a timeout that outlasts every test.
const never = time.Hour

// firewalled are replicas whose connections a test can count and reject. n1 leads at first.
type firewalled struct {
	*replicas
	node map[string]*replica

	mu    sync.Mutex
	paths map[[2]string]*path // from a node to an address
}

type path struct {
	conns    []net.Conn
	rejected bool
	reads    atomic.Int64 // one for each connection that is accepted, and about one for each reply
}

type countedConn struct {
	net.Conn
	reads *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.reads.Add(1)
	}
	return n, err
}

// startFirewalled returns when all followers have the whole log and watch their leader.
func startFirewalled(t *testing.T, n int, timeout time.Duration) *firewalled {
	g := &firewalled{replicas: noReplicas(t, testLogger(t)), node: map[string]*replica{}, paths: map[[2]string]*path{}}
	for i := range n {
		id := fmt.Sprint("n", i+1)
		o := g.optionsAt(id, rafttest.Listen(t), func(ctx context.Context, address string) (net.Conn, error) { return g.dial(ctx, id, address) })
		o.HeartbeatTimeout, o.ElectionTimeout, o.LeaderLeaseTimeout = timeout, timeout, timeout
		var err error
		o.Host, err = OpenHost(HostOptions{Dir: o.Dir, Transport: o.Transport, Address: o.Address})
		must(t, err)
		g.node[id] = g.run(o)
		g.all = append(g.all, g.node[id])
	}
	g.bootstrap()
	g.write()
	for _, r := range g.all[1:] {
		g.awaitReads(r.options.Node, "n1", 1)
	}
	return g
}

func (g *firewalled) dial(ctx context.Context, from, address string) (net.Conn, error) {
	p := g.path(from, address)
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.rejected {
		return nil, syscall.ECONNREFUSED
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	p.conns = append(p.conns, conn)
	return countedConn{conn, &p.reads}, nil
}

func (g *firewalled) path(from, address string) *path {
	g.mu.Lock()
	defer g.mu.Unlock()
	key := [2]string{from, address}
	if g.paths[key] == nil {
		g.paths[key] = new(path)
	}
	return g.paths[key]
}

func (g *firewalled) between(from, to string) *path {
	address, err := g.address(to)
	must(g.t, err)
	return g.path(from, address)
}

// reject ends the connections that one node has made to another, and refuses new ones.
func (g *firewalled) reject(from, to string) {
	p := g.between(from, to)
	g.mu.Lock()
	defer g.mu.Unlock()
	p.rejected = true
	for _, conn := range p.conns {
		_ = conn.Close() // it may have ended already
	}
}

func (g *firewalled) awaitReads(from, to string, count int64) {
	g.t.Helper()
	reads := &g.between(from, to).reads
	rafttest.Eventually(g.t, fmt.Sprintf("%d answers of %s to %s", count, to, from), func() bool { return reads.Load() >= count })
}

// end closes a replica and its port.
func (g *firewalled) end(id string) {
	g.all = slices.DeleteFunc(g.all, func(r *replica) bool { return r == g.node[id] })
	g.node[id].close(g.t)
}

func (g *firewalled) write() { g.awaitSame(g.awaitLeader().mustApply(g.t, "x") - 1) }

// wantLeader checks who leads, in which term, and that the group takes writes.
func (g *firewalled) wantLeader(id string, term uint64) {
	g.t.Helper()
	g.write()
	if leader := g.all[0]; leader.options.Node != id || leader.Term() != term {
		g.t.Errorf("%s leads in term %d, want %s in term %d", leader.options.Node, leader.Term(), id, term)
	}
}

func TestALeaderThatEndsIsReplacedWithoutTheTimeout(t *testing.T) {
	t.Parallel()
	for _, voters := range []int{3, 5} {
		for range testenv.Rounds(t, 5, 1) {
			g := startFirewalled(t, voters, never)
			term := g.all[0].Term()
			g.end("n1")
			g.wantLeader("n2", term+1)
		}
	}
}

func TestTheVoterWithTheLongestLogSucceeds(t *testing.T) {
	t.Parallel()
	for voters, behind := range map[int][]string{3: {"n2"}, 5: {"n2", "n3"}} {
		g := startFirewalled(t, voters, never)
		for _, id := range behind {
			g.reject("n1", id)
		}
		term := g.all[0].Term()
		g.all[0].mustApply(t, "only the others have this")
		g.end("n1")
		g.wantLeader(fmt.Sprint("n", 2+len(behind)), term+1)
	}
}

func TestAMajoritySucceedsWithoutAVoterThatIsDown(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := startFirewalled(t, 5, 40*time.Second) // longer than a test waits for a leader
	term := g.all[0].Term()
	g.end("n2")
	g.end("n1")
	g.wantLeader("n3", term+1)
}

func TestAMinorityThatIsRejectedDeposesNobody(t *testing.T) {
	t.Parallel()
	for voters, rejected := range map[int][]string{3: {"n2"}, 5: {"n2", "n3"}} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			t.Parallel()
			g := startFirewalled(t, voters, 30*time.Second)
			leader, term := g.all[0], g.all[0].Term()
			for _, id := range rejected {
				g.reject("n1", id) // so that no heartbeat voids its bid
				g.reject(id, "n1")
			}
			g.awaitReads("n2", fmt.Sprint("n", voters), 80) // that takes longer than a majority would wait for the rest
			leader.mustApply(t, "x")
			for _, r := range g.all {
				if id, _ := r.Leader(); id != "n1" || r.Term() != term {
					t.Errorf("%s follows %q in term %d", r.options.Node, id, r.Term())
				}
			}
		})
	}
}

// Two followers that lose their connections one after the other are no majority.
func TestAHeartbeatVoidsABid(t *testing.T) {
	t.Parallel()
	g := startFirewalled(t, 3, never)
	term := g.all[0].Term()
	g.reject("n2", "n1")
	g.awaitReads("n2", "n3", 3)
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: rafttest.Header("n1"), Term: term}
	must(t, g.all[0].Group.transport.NetworkTransport.AppendEntries("n2", "n2", heartbeat, new(raft.AppendEntriesResponse)))
	g.reject("n3", "n1")
	g.awaitReads("n3", "n2", 6) // n2's bid would have ended the asking
	g.wantLeader("n1", term)
}

func TestAFollowersTermIsKnownOnlyUntilItsLastAnswer(t *testing.T) {
	t.Parallel()
	g := startFirewalled(t, 3, 2*time.Second)
	leader := g.all[0]
	confirmedAfter := func(id string, moment time.Time) bool {
		term, at := leader.FollowerTerm(id)
		return term == leader.Term() && at.After(moment)
	}
	began := time.Now()
	rafttest.Eventually(t, "n2 to answer", func() bool { return confirmedAfter("n2", began) })
	g.end("n2")
	ended := time.Now()
	rafttest.Eventually(t, "n3 to answer", func() bool { return confirmedAfter("n3", ended) })
	if confirmedAfter("n2", ended) {
		t.Error("n2 has confirmed the term after its end")
	}
}
