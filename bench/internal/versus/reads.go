package versus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv/population"
)

const (
	readSegments    = 5000
	readConnections = 32
	historyPoints   = 30
	redisPorts      = 40 // above the first node's port
)

// question is a read of a node, and the same of Redis. In both, %s stands for the ID of a user.
type question struct {
	name    string
	path    string
	command []string
	isCount bool // both answer with the same number
}

var questions = []question{
	{"the segments of a user", "/users/%s?consistency=local", []string{"HGETALL", "%s"}, false},
	{"one count", "/segments/s3/count", []string{"ZCOUNT", "s3", "1", "+inf"}, true},
	{"the history of a segment", "/segments/s3/history", []string{"HGETALL", "history"}, false},
	{"a AND b, small segments", "/audience/count?q=s900+AND+s901", []string{"ZINTERCARD", "2", "s900", "s901"}, true},
	{"a AND b, large segments", "/audience/count?q=s1+AND+s2", []string{"ZINTERCARD", "2", "s1", "s2"}, true},
}

// Reads compares a node with Redis, in microseconds of processor time.
func Reads(ctx context.Context, o Options) (_ *Table, err error) {
	nodes := o.Nodes
	nodes.Postgres, nodes.Settings = "none", local.Settings{"tick": {`schedule: "@every 1s"`}}.With(nodes.Settings)
	cluster, err := local.Start(ctx, nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	redis := peers.Redis{Port: nodes.Port + redisPorts, Dir: nodes.Dir}
	server, err := redis.Start(ctx, peers.AddToSegment, "--appendonly", "no")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, server.Stop()) }()
	people := population.Skewed(o.Members/population.SegmentsPerUser, readSegments)
	if err := fill(ctx, o, people, cluster, redis); err != nil {
		return nil, err
	}
	t := &Table{Heading: []string{"read", "ours, µs of processor time", "Redis, µs"}}
	load := drive.Workload{People: people, Users: people.Users, Segments: 1, Seed: o.Seed}
	for _, q := range questions {
		var want []byte
		if q.isCount {
			if want, err = redis.Do(ctx, q.command); err != nil {
				return nil, err
			}
		}
		ours := drive.Job{Pids: cluster.Pids()[:1], Open: q.openOurs(cluster.Addresses()[:1], want), Load: load, Connections: readConnections}
		theirs := drive.Job{Pids: server.Pids, Open: redis.OpenCommands(q.commandFor), Load: load, Connections: readConnections}
		row := t.row(q.name)
		for run := range o.Runs {
			a, b := drive.Turn{ours}.Run(ctx, o.Duration, run)[0], drive.Turn{theirs}.Run(ctx, o.Duration, run)[0]
			if !a.Good() || !b.Good() {
				return nil, fmt.Errorf("%s: answers were wrong, or there was none: %v, %v", q.name, troubleOf(a), troubleOf(b))
			}
			row.Ours, row.Theirs = append(row.Ours, a.ProcessorMicroseconds), append(row.Theirs, b.ProcessorMicroseconds)
			fmt.Fprintf(o.Progress, "%s: %.1f µs, Redis %.1f µs\n", q.name, a.ProcessorMicroseconds, b.ProcessorMicroseconds)
		}
	}
	return t, nil
}

func troubleOf(f drive.Figures) (examples []string) {
	for _, trouble := range f.Trouble {
		examples = append(examples, trouble.Example)
	}
	return examples
}

// forUser puts the ID of a user in the place of %s.
func forUser(text string, m drive.Membership) string {
	if !strings.Contains(text, "%s") {
		return text
	}
	return fmt.Sprintf(text, population.AppendID(nil, int(m.User)))
}

func (q question) commandFor(m drive.Membership) []string {
	return append([]string{q.command[0], forUser(q.command[1], m)}, q.command[2:]...)
}

// openOurs checks each reply against the number in Redis's, if there is one.
func (q question) openOurs(addresses []string, redisReply []byte) drive.Opener {
	want := []byte(`"usersCount":`)
	want = append(want, bytes.Trim(redisReply, ":\r\n")...)
	check := func(reply []byte) error {
		if q.isCount && !bytes.Contains(reply, want) {
			return fmt.Errorf("the reply %s lacks %s", reply, want)
		}
		return nil
	}
	return drive.OpenCalls(addresses, func(_ *drive.Workload, m drive.Membership) drive.Call {
		return drive.Call{Method: "GET", Path: forUser(q.path, m), Check: check}
	})
}

// fill gives both sides the memberships, and a history of s3. Redis has a hash for each user, and a sorted set for each segment.
func fill(ctx context.Context, o Options, people *population.Population, cluster *local.Cluster, redis peers.Redis) error {
	headcount, err := client.New(client.Options{RetriesMax: 10}, cluster.URLs()...)
	if err != nil {
		return err
	}
	defer headcount.Close()
	tomorrow := time.Now().AddDate(0, 0, 1).Unix()
	memberships := func(yield func(client.Membership) bool) {
		for i := range people.Memberships {
			m := people.At(i)
			if !yield(client.Membership{ID: string(population.AppendID(nil, m.User)), Segment: people.Titles[m.Segment], Expiry: client.UnixSeconds(tomorrow + m.Lifetime)}) {
				return
			}
		}
	}
	if _, err := headcount.PutAll(ctx, memberships); err != nil {
		return err
	}
	var commands [][]string
	for m := range memberships {
		expiry := strconv.FormatInt(int64(m.Expiry), 10)
		if commands = append(commands, []string{"HSET", m.ID, m.Segment, expiry}, []string{"ZADD", m.Segment, expiry, m.ID}); len(commands) >= 2000 {
			if _, err := redis.Do(ctx, commands...); err != nil {
				return err
			}
			commands = nil
		}
	}
	history, err := awaitHistory(ctx, headcount, min(historyPoints, int(10*o.Duration/time.Second)+1))
	for _, p := range history {
		commands = append(commands, []string{"HSET", "history", fmt.Sprint(int64(p.At)), fmt.Sprint(p.UsersCount)})
	}
	if err == nil {
		_, err = redis.Do(ctx, commands...)
	}
	return err
}

// awaitHistory lets the cluster tick until s3 has so many points, and then stops the ticks.
func awaitHistory(ctx context.Context, headcount *client.Client, points int) ([]client.Point, error) {
	for {
		history, err := headcount.History(ctx, "s3")
		if err != nil {
			return nil, err
		}
		if len(history.Points) >= points {
			return history.Points, headcount.Set(ctx, "tick.schedule", "0 0 * * *")
		}
		if err := drive.Sleep(ctx, time.Second/4); err != nil {
			return nil, err
		}
	}
}
