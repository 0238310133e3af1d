package raftgroup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/rafttest"
	"headcount/transport"
)

func TestMain(m *testing.M) {
	rafttest.UsePorts(17_000, 17_800)
	testenv.SideBySide(m, 8)
}

// testMachine keeps all commands that it applied, one after the other.
type testMachine struct {
	mu    sync.Mutex
	index uint64
	data  []byte
}

func (m *testMachine) Apply(l *raft.Log) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.index, m.data = l.Index, append(m.data, l.Data...)
	return l.Index
}

func (m *testMachine) Index() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.index
}

func (m *testMachine) state() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return fmt.Appendf(nil, "%020d%s", m.index, m.data)
}

func (m *testMachine) Snapshot() (raft.FSMSnapshot, error) { return testSnapshot(m.state()), nil }

func (m *testMachine) Restore(r io.ReadCloser) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.data = data[20:]
	_, err = fmt.Sscanf(string(data[:20]), "%d", &m.index)
	return errors.Join(err, r.Close())
}

type testSnapshot []byte

func (s testSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (testSnapshot) Release() {}

// replica is a node of a group that runs in this process, on a real port and a real disk.
type replica struct {
	*Group
	machine   *testMachine
	transport *transport.Transport
	leads     atomic.Bool                     // and has applied everything of earlier terms
	leading   atomic.Pointer[context.Context] // ends with its leadership
	disk      *sync.Mutex                     // see startWithDisks
	end       context.CancelFunc
	ended     chan struct{}
}

// replicas are a group.
type replicas struct {
	t         *testing.T
	dir       string
	logger    *slog.Logger
	mu        sync.Mutex
	addresses map[string]string
	all       []*replica

	snapshotRate int64 // of the hosts
}

// startReplicas starts a group, and returns it when it has a leader, which is the first of all.
func startReplicas(t *testing.T, n int) *replicas {
	t.Helper()
	return startReplicasLogging(t, n, testLogger(t))
}

func testLogger(t *testing.T) *slog.Logger {
	level := slog.LevelError
	if os.Getenv("HEADCOUNT_TEST_LOG") != "" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: level}))
}

func noReplicas(t *testing.T, logger *slog.Logger) *replicas {
	g := &replicas{t: t, dir: t.TempDir(), logger: logger, addresses: make(map[string]string)}
	t.Cleanup(func() {
		for _, r := range g.all {
			r.close(t)
		}
	})
	return g
}

func startReplicasLogging(t *testing.T, n int, logger *slog.Logger) *replicas {
	t.Helper()
	g := noReplicas(t, logger)
	for i := range n {
		g.all = append(g.all, g.start(fmt.Sprint("n", i+1)))
	}
	g.bootstrap()
	return g
}

// bootstrap makes all replicas voters, and waits for a leader.
func (g *replicas) bootstrap() {
	g.t.Helper()
	var ids []string
	for _, r := range g.all {
		ids = append(ids, r.options.Node)
	}
	must(g.t, g.all[0].Bootstrap(ids...))
	g.all[0].checkLeader() // so that it campaigns now, and not after a timeout
	g.awaitLeader()
}

func (g *replicas) start(id string) *replica {
	g.t.Helper()
	return g.run(g.options(id))
}

func (g *replicas) run(o Options) *replica {
	g.t.Helper()
	r := &replica{machine: o.Machine.(*testMachine), transport: o.Transport, ended: make(chan struct{})}
	r.transport.Serve()
	var err error
	if r.Group, err = Open(o); err != nil {
		g.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.end = cancel
	go func() {
		defer close(r.ended)
		r.Run(ctx, func(ctx context.Context) {
			r.leading.Store(&ctx)
			r.leads.Store(r.Barrier(ctx) == nil)
			<-ctx.Done()
			r.leads.Store(false)
		})
	}()
	return r
}

// options are those of a replica that listens on a new port.
func (g *replicas) options(id string) Options { return g.optionsAt(id, rafttest.Listen(g.t), nil) }

func (g *replicas) optionsAt(id string, ln net.Listener, dial func(ctx context.Context, address string) (net.Conn, error)) Options {
	g.mu.Lock()
	g.addresses[id] = ln.Addr().String()
	g.mu.Unlock()
	return Options{
		Config: Config{
			// Long, so that no leadership moves by itself on a busy machine.
			HeartbeatTimeout: time.Second, ElectionTimeout: time.Second, LeaderLeaseTimeout: time.Second / 2,
			SnapshotBytes: 1 << 40, TrailingBytes: 1 << 20, DiskStallMax: time.Minute, LogStore: LogInWAL,
		},
		Number: 1, Name: "test", Dir: filepath.Join(g.dir, id), Node: id,
		Machine: &testMachine{}, Transport: rafttest.NewPort(id, ln, dial), Address: g.address,
		Fatal: func(err error) { panic(err) }, Logger: g.logger.With("node", id),
	}
}

func (r *replica) close(t *testing.T) {
	r.end()
	<-r.ended
	if err := errors.Join(r.Close(), r.transport.Close()); err != nil {
		t.Errorf("closing %s: %v", r.options.Node, err)
	}
	if host := r.options.Host; host != nil {
		_ = host.Close()
	}
}

func (g *replicas) address(id string) (string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if address, ok := g.addresses[id]; ok {
		return address, nil
	}
	return "", fmt.Errorf("node %s is not known", id)
}

// awaitLeader waits for a leader, and puts it first.
func (g *replicas) awaitLeader() *replica {
	g.t.Helper()
	leader := -1
	rafttest.Eventually(g.t, "a leader", func() bool {
		leader = slices.IndexFunc(g.all, func(r *replica) bool { return r.leads.Load() })
		return leader >= 0
	})
	g.all[0], g.all[leader] = g.all[leader], g.all[0]
	return g.all[0]
}

// awaitSame waits until all have applied the same, and more than up to an index.
func (g *replicas) awaitSame(after uint64) {
	g.t.Helper()
	rafttest.Eventually(g.t, "all replicas to have applied the same", func() bool {
		want := g.all[0].machine.state()
		return g.all[0].machine.Index() > after && !slices.ContainsFunc(g.all, func(r *replica) bool { return !bytes.Equal(r.machine.state(), want) })
	})
}

func (r *replica) mustApply(t *testing.T, data string) (index uint64) {
	t.Helper()
	result, err := r.Apply(t.Context(), []byte(data))
	if err != nil {
		t.Fatal(err)
	}
	return result.(uint64)
}

// applyAside proposes an entry under a leadership, and says later how that ended.
func (r *replica) applyAside(data string) (applied chan error) {
	applied = make(chan error, 1)
	go func() {
		_, err := r.Apply(*r.leading.Load(), []byte(data))
		applied <- err
	}()
	return applied
}
