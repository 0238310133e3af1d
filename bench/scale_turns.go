package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/internal/testenv/population"
)

const (
	lookupUsers = 100
	// bulkConnections go to each node for bulk writes and lookups, and turnConnections for single writes.
	bulkConnections = 4
)

// meteredCluster is a cluster of [scaleCommand].
type meteredCluster struct {
	*store
	turn  time.Duration
	found *report.Jobs
	rest  []float64            // by node: the fraction of a processor that it takes without load
	costs map[string][]float64 // by part: see [meteredCluster.takeTurn]

	questions []question // a large audience, and an empty one
}

// prepare fills the cluster, and measures it at rest.
func (m *meteredCluster) prepare(ctx context.Context) (err error) {
	if m.questions, err = answered([]question{{text: "s1 OR s2"}, {text: "nobody"}}, m.people, m.filled); err != nil {
		return err
	}
	if err := m.fill(ctx, "", m.found); err != nil {
		return err
	}
	m.rest = make([]float64, len(m.Pids))
	spent := m.spent(func() { err = drive.Sleep(ctx, m.turn) })
	for node := range spent {
		m.rest[node] = spent[node] / float64(m.turn.Microseconds())
	}
	if err == nil && slices.Max(spent) == 0 {
		return errors.New("the processor time of the nodes is not known: this command needs the file schedstat of Linux")
	}
	m.found.State(m.name+": the busiest node at rest, % of a processor", 100*slices.Max(m.rest))
	return err
}

// spent returns, by node, the microseconds of processor time that work causes.
func (m *meteredCluster) spent(work func()) []float64 {
	spent, began := make([]float64, len(m.Pids)), time.Now()
	for node, pid := range m.Pids {
		spent[node] = -microsecondsOf(pid)
	}
	work()
	took := float64(time.Since(began).Microseconds())
	for node, pid := range m.Pids {
		spent[node] += microsecondsOf(pid) - m.rest[node]*took
	}
	return spent
}

// microsecondsOf returns the processor time of a process's threads. The clock ticks of local.ProcessorTime are too coarse
// for one audience.
func microsecondsOf(pid int) (sum float64) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
	for _, file := range files {
		var nanoseconds float64
		text, _ := os.ReadFile(file) // a thread that has ended counts as zero
		_, _ = fmt.Sscan(string(text), &nanoseconds)
		sum += nanoseconds / 1000
	}
	return sum
}

// takeTurn returns the microseconds that one request or write of a part costs the busiest node.
func (m *meteredCluster) takeTurn(ctx context.Context, part string) (float64, error) {
	j := m.job(m.name, m.Open, bulkConnections*len(m.Pids))
	switch part {
	case "audience":
		return m.audience(ctx, m.questions[0], m.questions[1])
	case "lookups":
		j.Open = drive.OpenCalls(m.addresses, lookUpUsers)
	case "single":
		j.Connections = turnConnections * len(m.Pids)
	case "bulk":
		j.Load.Bulk = bulkRecords
	}
	return m.run(ctx, part, j)
}

// run leaves out the opening of the connections, which would be a larger part of the turn with more nodes.
func (m *meteredCluster) run(ctx context.Context, part string, j drive.Job) (float64, error) {
	workers, err := drive.OpenWorkers(ctx, &drive.Service{Open: j.Open}, j.Load, j.Connections, m.turn)
	if err != nil {
		return 0, err
	}
	defer workers.Close()
	spent := m.spent(func() { workers.Run(ctx, drive.NewPace(0, m.turn)) })
	f, _ := workers.Figures()
	if f.Acknowledged == 0 {
		return 0, errors.Join(errors.New("no request was answered"), ctx.Err())
	}
	for _, microseconds := range spent {
		f.ProcessorMicroseconds += microseconds / float64(f.Acknowledged)
	}
	m.found.Add(part, j, f)
	return slices.Max(spent) / float64(f.Acknowledged), nil
}

// audience returns the longest chain of processor time in a question, if all shards are asked at once: the busiest node's,
// and what the asked node takes for an empty audience. Each question is measured alone, since the next may use other replicas.
func (m *meteredCluster) audience(ctx context.Context, q, empty question) (float64, error) {
	var chains []float64
	for end := time.Now().Add(m.turn); time.Now().Before(end); {
		node := len(chains) % len(m.Pids)
		scanning, err := m.ask(node, q.audienceCall())
		if err != nil {
			return 0, err
		}
		asking, err := m.ask(node, empty.audienceCall())
		if err != nil {
			return 0, err
		}
		chains = append(chains, slices.Max(scanning)+asking[node])
	}
	return report.Median(chains), ctx.Err()
}

func (m *meteredCluster) ask(node int, call drive.Call) (spent []float64, err error) {
	c := drive.NewConnection(m.addresses[node], drive.Workload{}, drive.ReplyTimeout)
	defer c.Close()
	if err := c.Get("/healthz"); err != nil {
		return nil, err
	}
	spent = m.spent(func() { err = c.Get(call.Path) })
	if err != nil {
		return nil, err
	}
	return spent, call.Check(c.Reply.Body())
}

// lookUpUsers asks for lookupUsers users. It checks the number of all their memberships, and the segments of the last user.
func lookUpUsers(w *drive.Workload, last drive.Membership) drive.Call {
	body := []byte(`{"IDs":["`)
	for range lookupUsers - 1 {
		body = append(population.AppendID(body, rand.IntN(w.Users)), `","`...)
	}
	body = append(w.AppendID(body, last), `"]}`...)
	return drive.Call{Method: fasthttp.MethodPost, Path: "/users/lookup", Body: body, Check: func(reply []byte) error {
		if objects := bytes.Count(reply, []byte("{")); objects != 1+lookupUsers*(1+population.SegmentsPerUser) {
			return fmt.Errorf("a lookup of %d users has %d objects", lookupUsers, objects)
		}
		return drive.CheckSegments(w.People, int(last.User), reply[bytes.LastIndexByte(reply, '['):], `"title":"s`)
	}}
}
