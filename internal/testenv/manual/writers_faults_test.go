package manual

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv"
)

// While the writers of all languages are at work, the leader is killed and another node is frozen, so that there is no
// majority for a while. Afterwards each user is as the script says, or was reported.
func TestWritersOutlastAKilledLeaderAndAFrozenNode(t *testing.T) {
	testenv.Long(t, "the writers wait 25 seconds after an unknown outcome")
	cluster, _ := startCluster(t, local.Options{})
	drivers := buildDrivers(t)
	leader, err := cluster.AwaitSteady(t.Context(), time.Second)
	if err != nil {
		t.Fatal(err)
	}
	frozen := map[string]string{"n1": "n2", "n2": "n1", "n3": "n1"}[leader] // the writers begin at n1
	headcount := dial(t, cluster)

	const users = 20_000 // of each writer; every tenth is removed again
	var script strings.Builder
	for i := range users {
		fmt.Fprintf(&script, "add @%d s\n", i)
		if i%10 == 5 {
			fmt.Fprintf(&script, "remove @%d s\n", i-5)
		}
		if i%100 == 0 {
			script.WriteString("sleep 0.05\n")
		}
	}
	script.WriteString("close 150\n")
	var writing sync.WaitGroup
	defer writing.Wait()
	var names []string
	for _, d := range drivers {
		for kind, o := range map[string]clientOptions{"patient": {}, "hasty": {RetryFor: 1, RecordsMax: 5000, Drop: true}} {
			name := d.name + "-" + kind
			o.URLs, o.Interval, names = cluster.URLs(), 0.1, append(names, name)
			writing.Go(func() {
				t.Run(name, func(t *testing.T) {
					reported := map[string]string{} // the outcome, by user
					for line := range strings.Lines(d.follow(t, o, script.String())) {
						words := strings.Fields(line)
						reported[strings.Replace(words[0], "@", t.Name(), 1)] = words[1]
					}
					t.Logf("%d users are reported", len(reported))
					if (len(reported) > 0) != o.Drop {
						t.Errorf("%d users are reported", len(reported))
					}
					wantUsers(t, headcount, users, reported)
				})
			})
		}
	}

	for _, name := range names {
		for user := (client.User{}); len(user.Segments) == 0 && !t.Failed(); time.Sleep(10 * time.Millisecond) {
			user, _ = headcount.User(t.Context(), t.Name()+"/"+name+"1")
		}
	}
	signal := func(id string, s syscall.Signal) {
		if err := cluster.Signal(id, s); err != nil {
			t.Error(err)
		}
	}
	signal(frozen, syscall.SIGSTOP)
	signal(leader, syscall.SIGKILL)
	if _, err := cluster.Restart(t.Context(), leader, 12*time.Second); err != nil {
		t.Error(err)
	}
	time.Sleep(5 * time.Second) // the writers meet a majority and a frozen node
	signal(frozen, syscall.SIGCONT)
}

// wantUsers looks up the users of a test, of whom all but every tenth must be members unless they were reported.
func wantUsers(t *testing.T, headcount *client.Client, users int, reported map[string]string) {
	var ids []string
	for i := range users {
		ids = append(ids, fmt.Sprint(t.Name(), i))
	}
	found, err := headcount.Users(t.Context(), ids, client.Linearizable())
	if err != nil {
		t.Fatal(err)
	}
	for i, user := range found {
		isMember, wasRemoved := len(user.Segments) > 0, i%10 == 0
		switch outcome := reported[user.ID]; {
		case outcome == "" && isMember == wasRemoved:
			t.Fatalf("%s is a member: %v, and was not reported", user.ID, isMember)
		case outcome == "not-applied" && isMember && !wasRemoved:
			t.Fatalf("%s is a member, although the addition was reported as not applied", user.ID)
		}
	}
}

// A node's memory is full. The writers have additions, and removals before, between and behind them.
func TestWritersDeliverRemovalsWhileMemoryIsFull(t *testing.T) {
	testenv.Long(t, "fills a node")
	cluster, _ := startCluster(t, local.Options{Nodes: 1, Settings: local.Settings{"write": {"memory_bytes_max: 16MiB"}}})
	drivers, headcount := buildDrivers(t), dial(t, cluster)
	const members = 5010 // so that a node applies a whole chunk of removals before it refuses the next
	for _, d := range drivers {
		d.want(t, clientOptions{URLs: cluster.URLs()}, numbered(1, members, "add u# "+d.name+"\n")+"close 60\n", "")
	}
	for round, isFull := 0, false; !isFull; round++ {
		body := numbered(1, 10_000, fmt.Sprintf(`{"ID":"f%d-#","segments":["a","b","c","d","e"]}`+"\n", round))
		reply, err := http.Post(cluster.URLs()[0]+"/users", "application/x-ndjson", strings.NewReader(body))
		if err != nil || round == 200 {
			t.Fatalf("the node is not full after %d rounds: %v", round, err)
		}
		reply.Body.Close()
		isFull = reply.StatusCode == http.StatusServiceUnavailable
	}

	forEach(t, drivers, "full", func(t *testing.T, d driver) {
		remove := "remove u# " + d.name + "\n"
		script := numbered(1, 5000, remove) + numbered(5001, 5005, "add new# s\n"+remove) + "sleep 1\n" + numbered(5006, members, remove) + "close 60\n"
		d.want(t, clientOptions{URLs: cluster.URLs(), Interval: 0.5, RetryFor: 4}, script, numbered(5001, 5005, "new# … memory-full\n"))
		if left, err := headcount.Count(t.Context(), d.name, client.Linearizable()); left != 0 || err != nil {
			t.Errorf("%d users are still members: %v", left, err)
		}
	})
}

// The writers share one node with far more bulk requests than it can write. They are refused, and never left in doubt.
func TestWritersSlowDownUnderOverload(t *testing.T) {
	testenv.Long(t, "each refusal takes five seconds")
	cluster, _ := startCluster(t, local.Options{})
	drivers, url := buildDrivers(t), cluster.URLs()[0]
	headcount := dial(t, cluster)

	ctx, stop := context.WithCancel(t.Context())
	var flooding sync.WaitGroup
	defer flooding.Wait()
	defer stop()
	flood, refused := "["+numbered(1, 100_000, `{"ID":"u#","segment":"flood"},`)+`{"ID":"u","segment":"flood"}]`, make(chan struct{})
	noteRefusal := sync.OnceFunc(func() { close(refused) })
	for range 300 {
		flooding.Go(func() {
			for ctx.Err() == nil {
				reply, err := http.Post(url+"/users", "application/json", strings.NewReader(flood))
				if err != nil {
					t.Error(err)
					noteRefusal()
					return
				}
				if reply.Body.Close(); reply.StatusCode != http.StatusOK {
					noteRefusal()
					time.Sleep(time.Second)
				}
			}
		})
	}
	<-refused
	// A refused request queues anew, so a writer may be refused for as long as the flood lasts.
	defer time.AfterFunc(20*time.Second, stop).Stop()

	const users = 5000
	var script strings.Builder
	for i := range users {
		if i%10 != 0 {
			fmt.Fprintf(&script, "add @%d s\n", i)
		}
	}
	script.WriteString("close 150\n") // at its exit, the Python program would wait only 30 seconds
	var writing sync.WaitGroup
	defer writing.Wait()
	for _, d := range drivers {
		for kind, retryFor := range map[string]float64{"patient": 600, "hasty": 1} {
			writing.Go(func() {
				t.Run(d.name+"-"+kind, func(t *testing.T) {
					reported := map[string]string{} // the outcome, by user
					for line := range strings.Lines(d.follow(t, clientOptions{URLs: []string{url}, RetryFor: retryFor}, script.String())) {
						words := strings.Fields(line)
						if words[1] != "not-applied" || kind == "patient" {
							t.Fatal(line)
						}
						reported[strings.Replace(words[0], "@", t.Name(), 1)] = words[1]
					}
					t.Logf("%d users are reported", len(reported))
					wantUsers(t, headcount, users, reported)
				})
			})
		}
	}
}
