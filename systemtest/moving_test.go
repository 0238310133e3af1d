package systemtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/internal/wait"
	"headcount/systemtest/internal/harness"
)

const (
	movingNodesMax    = 7
	movingCommandsMax = 3 // at once

	// electionsPerCommand bounds how often a group's term rises: a node that comes or goes moves each leadership about once.
	electionsPerCommand = 3
)

var leadsCluster = regexp.MustCompile(`now the leader of the cluster group`)

// moving is a cluster behind the shipped HAProxy, whose nodes come and go under writes.
type moving struct {
	*harness.Cluster
	t        *testing.T
	members  []*harness.Node
	spare    []*harness.Node // the balancer knows them, but they have not started
	drained  map[*harness.Node]bool
	commands int
	written  atomic.Int64
	stop     func()
}

func startMoving(t *testing.T, founders, spare int) *moving {
	m := &moving{t: t, drained: map[*harness.Node]bool{}}
	m.Cluster = harness.NewCluster(t, founders, harness.Settings{Shards: 1, More: "http: {stop_delay: 0s}\n"})
	m.StartAll()
	m.WaitReady(m.Nodes...)
	m.members = slices.Clone(m.Nodes)
	for range spare {
		m.spare = append(m.spare, m.AddNode())
	}
	base := startBalancer(t, m.Nodes)
	awaitBalanced(t, base)

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	m.stop = func() { cancel(); clients.Wait() }
	t.Cleanup(m.stop)
	ask := func(r harness.Request) {
		if got, err := harness.SendWithin(t.Context(), time.Minute, r); err != nil || got.Status >= 300 {
			t.Errorf("%s: %s %s: %v, %v", time.Now().Format(harness.TimeOfDay), r.Method, r.URL, got, err)
			cancel()
		}
	}
	for range 4 {
		clients.Go(func() {
			wait.Every(ctx, 25*time.Millisecond, func() {
				ask(harness.Request{Method: http.MethodPost, URL: base + "/users", Body: fmt.Appendf(nil, `{"ID":"u%d","segment":"s"}`, m.written.Add(1))})
				ask(harness.Request{Method: http.MethodGet, URL: base + "/segments/s/count"})
			})
		})
	}
	return m
}

// awaitBalanced waits until HAProxy has found out which nodes run. It takes all for up at first.
func awaitBalanced(t *testing.T, base string) {
	inARow := 0
	harness.Eventually(t, time.Minute, "the balancer knowing its nodes", func() error {
		for ; inARow < 100; inARow++ {
			if err := harness.Ready(&harness.Node{Base: base}); err != nil {
				inARow = 0
				return err
			}
		}
		return nil
	})
}

// join starts a spare node, and returns the command that adds it.
func (m *moving) join() []string {
	n := m.spare[0]
	m.spare, m.members = m.spare[1:], append(m.members, n)
	m.Start(n)
	harness.Eventually(m.t, time.Minute, n.ID+" listening", func() error { return harness.WantReply(http.MethodGet, n.Base+"/healthz", "", http.StatusOK, "") })
	return []string{"join", n.ID, n.Peer}
}

func (m *moving) leave(n *harness.Node) []string {
	m.members = harness.AllBut(m.members, n)
	delete(m.drained, n)
	return []string{"leave", n.ID}
}

func (m *moving) replace(n *harness.Node) []string {
	m.leave(n)
	return append(m.join(), "--replace", n.ID)
}

// round runs the commands of plan at once. Each gets the URLs of all nodes that run, those that leave first.
func (m *moving) round(plan func() [][]string) {
	before := slices.Clone(m.members)
	commands := plan()
	gone := harness.AllBut(before, m.members...)
	urls := strings.Join(harness.Bases(slices.Concat(gone, m.members)), ",")
	m.t.Logf("%s: %v", time.Now().Format(harness.TimeOfDay), commands)
	ctx, cancel := context.WithTimeout(m.t.Context(), harness.Scaled(2*time.Minute))
	defer cancel()
	var running sync.WaitGroup
	for _, args := range commands {
		running.Go(func() {
			command := exec.CommandContext(ctx, harness.Program, append(args, "--url", urls)...)
			command.Env = harness.EnvironWithoutSettings()
			if said, err := command.CombinedOutput(); err != nil {
				m.t.Errorf("%v: %v\n%s", args, err, said)
			}
		})
	}
	running.Wait()
	if m.commands += len(commands); m.t.Failed() {
		m.t.FailNow()
	}
	for _, n := range gone {
		if err := n.Stop(); err != nil {
			m.t.Fatal(err)
		}
	}
}

// randomCommands each concern another node. One member that is not drained stays in every round, unless it is replaced.
func (m *moving) randomCommands(random *rand.Rand) (commands [][]string) {
	idle := slices.Clone(m.members)
	random.Shuffle(len(idle), func(a, b int) { idle[a], idle[b] = idle[b], idle[a] })
	running := len(m.members)
	for want := 1 + random.IntN(movingCommandsMax); len(commands) < want && len(idle) > 0; {
		n, canStart := idle[0], running < movingNodesMax && len(m.spare) > 0
		othersLead := slices.ContainsFunc(idle[1:], func(other *harness.Node) bool { return !m.drained[other] })
		switch kind := random.IntN(8); {
		case kind < 2 && canStart:
			commands, running = append(commands, m.join()), running+1
			continue
		case kind < 5 && canStart:
			commands, running = append(commands, m.replace(n)), running+1
		case m.drained[n]:
			commands = append(commands, []string{"undrain", n.ID})
			delete(m.drained, n)
		case kind < 7 && othersLead:
			commands = append(commands, m.leave(n))
		case len(m.drained) == 0 && len(idle) > movingCommandsMax:
			commands, m.drained[n] = append(commands, []string{"drain", n.ID}), true
		}
		idle = idle[1:]
	}
	return commands
}

// finish wants the expected nodes, exact counts on each, and few elections.
func (m *moving) finish() {
	m.stop()
	for _, n := range m.members {
		want := fmt.Sprintf(`"usersCount":%d}`, m.written.Load())
		if err := harness.WantReply(http.MethodGet, n.Base+"/segments/s/count?consistency=linearizable", "", http.StatusOK, want); err != nil {
			m.t.Errorf("%s: %v", n.ID, err)
		}
	}
	view, err := harness.GetCluster(m.t.Context(), m.members[0].Base)
	if err != nil || len(view.Nodes) != len(m.members) || slices.ContainsFunc(m.members, func(n *harness.Node) bool { return !view.Lists(n.ID) }) {
		m.t.Errorf("the nodes are %v, want %v: %v", view.Nodes, harness.Bases(m.members), err)
	}
	terms := map[string]uint64{}
	for _, n := range m.Nodes[:len(m.Nodes)-len(m.spare)] { // no reply has the term of this group
		terms["the cluster group"] += uint64(len(leadsCluster.FindAllString(harness.ReadText(m.t, n.Log), -1)))
	}
	for _, shard := range view.Shards {
		terms[fmt.Sprint("shard ", shard.Shard)] = shard.Term
	}
	m.t.Logf("%d commands, %d writes, elections: %v", m.commands, m.written.Load(), terms)
	for group, term := range terms {
		if term == 0 || term > uint64(electionsPerCommand*(m.commands+1)) {
			m.t.Errorf("%s has had %d elections in %d commands", group, term, m.commands)
		}
	}
}

func TestAllHostsAreReplacedAtOnce(t *testing.T) {
	harness.Installed(t, "haproxy")
	t.Parallel()
	for _, hosts := range []int{1, 3} {
		t.Run(fmt.Sprint(hosts), func(t *testing.T) {
			harness.ParallelHeavy(t)
			m := startMoving(t, hosts, hosts)
			m.round(func() (commands [][]string) {
				for _, n := range slices.Clone(m.members) {
					commands = append(commands, m.replace(n))
				}
				return commands
			})
			m.finish()
		})
	}
}

// Each node is stopped as soon as the commands have ended, and the one that stays needs a majority without them.
func TestNodesThatLeaveAtOnceTakeNoMajorityAlong(t *testing.T) {
	harness.Installed(t, "haproxy")
	harness.ParallelHeavy(t)
	m := startMoving(t, 4, 1)
	m.round(func() [][]string { return [][]string{m.leave(m.Nodes[1]), m.leave(m.Nodes[2]), m.leave(m.Nodes[3])} })
	m.round(func() [][]string { return [][]string{m.join()} })
	m.finish()
}

// HEADCOUNT_SYSTEMTEST_CHAOS_SEED chooses the commands, and HEADCOUNT_SYSTEMTEST_ROUNDS their number.
func TestRandomChangesOfNodes(t *testing.T) {
	harness.Installed(t, "haproxy")
	harness.ParallelHeavy(t)
	random, rounds := rand.New(rand.NewPCG(chaosSeed(t), 2)), harness.GetenvInt(t, "HEADCOUNT_SYSTEMTEST_ROUNDS", 6)
	m := startMoving(t, 1+random.IntN(5), movingCommandsMax*rounds)
	for range rounds {
		m.round(func() [][]string { return m.randomCommands(random) })
	}
	m.finish()
}
