package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/logstore"
	"headcount/raftgroup/internal/rafttest"
	"headcount/raftgroup/internal/snapstore"
)

func TestMain(m *testing.M) {
	rafttest.UsePorts(17_800, 18_000)
	testenv.SideBySide(m, 8)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func logOptions(dir string) logstore.Options {
	return logstore.Options{Dir: dir, Kind: logstore.WAL, SegmentBytes: 64 << 10, Logger: hclog.NewNullLogger(), Fatal: func(err error) { panic(err) }}
}

// standalone returns a transport with an empty log and without a Raft. It finds all others at peer.
func standalone(t *testing.T, stopped context.Context, ln net.Listener, node string, peer net.Addr) *Transport {
	t.Helper()
	log, err := logstore.Open(logOptions(t.TempDir()))
	must(t, err)
	port := rafttest.NewPort(node, ln, nil)
	made, err := New(stopped, Options{
		Node: raft.ServerID(node), Number: 1, Port: port, Address: func(string) (string, error) { return peer.String(), nil },
		Log: log, Verify: logstore.Verify, Logger: hclog.NewNullLogger(), RaftLogger: hclog.NewNullLogger(),
	})
	must(t, err)
	port.Serve()
	t.Cleanup(func() { _ = errors.Join(made.Close(), port.Close(), log.Close()) })
	return made
}

// replica is hashicorp/raft with a Transport and a Hub, on a real port and a real disk.
type replica struct {
	*raft.Raft
	id        raft.ServerID
	transport *Transport
	machine   *raft.MockFSM // keeps the commands
	close     func()
}

// replicas are a group.
type replicas struct {
	t         *testing.T
	dir       string
	addresses sync.Map // by the node's ID
	all       []*replica
}

// startReplicas starts a group, and returns it when it has a leader, which is the first of all.
func startReplicas(t *testing.T, ids ...raft.ServerID) *replicas {
	t.Helper()
	g := &replicas{t: t, dir: t.TempDir()}
	for _, id := range ids {
		g.all = append(g.all, g.start(id, Fence{}))
	}
	must(t, g.all[0].BootstrapCluster(configurationOf(ids...)).Error())
	g.awaitLeader()
	return g
}

func configurationOf(voters ...raft.ServerID) (c raft.Configuration) {
	for _, id := range voters {
		c.Servers = append(c.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	return c
}

// start starts a replica on a new port, with what it has on disk.
func (g *replicas) start(id raft.ServerID, fence Fence) *replica {
	t, dir, ln := g.t, filepath.Join(g.dir, string(id)), rafttest.Listen(g.t)
	t.Helper()
	c := raft.DefaultConfig() // its timeouts are a second: no leadership moves by itself on a busy machine
	c.LocalID, c.Logger, c.CommitTimeout = id, hclog.NewNullLogger(), 20*time.Millisecond
	c.LeaderLeaseTimeout += PulseEvery(c.HeartbeatTimeout)
	snapshots, err := snapstore.Open(dir, c.Logger)
	must(t, err)
	log, err := logstore.Open(logOptions(dir))
	must(t, err)

	g.addresses.Store(string(id), ln.Addr().String())
	port := rafttest.NewPort(string(id), ln, nil)
	hub := NewHub(HubOptions{Port: port, Address: g.address, Pools: func(int) bool { return false }})
	stopped, stop := context.WithCancel(context.Background())
	r := &replica{id: id, machine: new(raft.MockFSM)}
	r.transport, err = New(stopped, Options{
		Node: id, Number: 1, Port: port, Address: g.address, Hub: hub,
		Log: log, Snapshots: snapshots, Verify: logstore.Verify, Fence: fence, HeartbeatTimeout: c.HeartbeatTimeout, Logger: c.Logger,
	})
	must(t, err)
	port.Serve()
	r.Raft, err = raft.NewRaft(c, r.machine, r.transport.WrapLog(log), log, snapshots, r.transport)
	must(t, err)
	r.transport.Attach(r.Raft)
	var serving sync.WaitGroup
	serving.Go(r.transport.Serve)
	r.close = sync.OnceFunc(func() {
		stop()
		err := r.Shutdown().Error()
		serving.Wait()
		hub.Close()
		must(t, errors.Join(err, log.Close(), snapshots.Close(), port.Close()))
	})
	t.Cleanup(r.close)
	return r
}

func (g *replicas) address(id string) (string, error) {
	if address, ok := g.addresses.Load(id); ok {
		return address.(string), nil
	}
	return "", fmt.Errorf("node %s is not known", id)
}

func (r *replica) leads() bool { return r.State() == raft.Leader }

// awaitLeader waits for a leader that has committed its whole log, and puts it first.
func (g *replicas) awaitLeader() *replica {
	g.t.Helper()
	leader := -1
	rafttest.Eventually(g.t, "a leader", func() bool {
		leader = slices.IndexFunc(g.all, func(r *replica) bool { return r.leads() && r.CommitIndex() == r.LastIndex() })
		return leader >= 0
	})
	g.all[0], g.all[leader] = g.all[leader], g.all[0]
	return g.all[0]
}

// write has the leader commit a command, and waits until all have applied it.
func (g *replicas) write(command string) {
	g.t.Helper()
	must(g.t, g.all[0].Apply([]byte(command), time.Second).Error())
	g.awaitSame()
}

// awaitSame waits until all have applied what the leader has.
func (g *replicas) awaitSame() {
	g.t.Helper()
	want := g.all[0].machine.Logs()
	rafttest.Eventually(g.t, "all replicas to have applied the same", func() bool {
		return !slices.ContainsFunc(g.all, func(r *replica) bool { return !slices.EqualFunc(r.machine.Logs(), want, bytes.Equal) })
	})
}
