package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// Ticks and purges go on all the time, so that they meet every fault.
const (
	chaosTickEvery   = 10 * time.Second
	chaosPurgeWithin = "30s"

	ballast = workload.Unmodelled + "ballast" // the segment that fills memory
)

// backUpOne asks a node for a backup, beside other faults. They may make it fail, but not make a damaged one.
func (c *chaos) backUpOne() func() {
	nodes := c.pick(1)
	if c.done(nodes); len(nodes) == 0 {
		return nil
	}
	backup := make(chan []byte, 1)
	go func() {
		content, _ := c.fetchBackup(nodes[0])
		backup <- content
	}()
	return func() {
		if content := <-backup; content != nil {
			c.wantIntact(content)
		}
	}
}

func (c *chaos) fetchBackup(n *harness.Node) ([]byte, error) {
	got, err := harness.SendWithin(c.T.Context(), 10*time.Second, harness.Request{Method: http.MethodGet, URL: n.Base + "/cluster/backup"})
	if err != nil || got.Status != http.StatusOK {
		return nil, fmt.Errorf("%s makes no backup: status %d, %v", n.ID, got.Status, err)
	}
	return got.Body, nil
}

func (c *chaos) wantIntact(backup []byte) {
	file := filepath.Join(c.Dir, "backup")
	if err := os.WriteFile(file, backup, 0o600); err != nil {
		c.T.Fatal(err)
	}
	harness.Command(c.T, "backup", "verify", file).Want(c.T, 0, "intact")
	c.backups++
}

// fillMemory gives all nodes a limit a little above what they hold, and writes until that is reached. Then a backup is
// taken and a node fails, and emptying or a tick, in turn, must bring the writes back.
func (c *chaos) fillMemory() func() {
	c.settle()
	const limitPerBudget = 6 // of a node whose reserves exceed its limit
	held := c.mostHeld()
	c.restartAllWith(fmt.Sprintf("write: {memory_bytes_max: %dKiB}\n", limitPerBudget*(held+held/4+512<<10)>>10))
	byTick, first := c.made["full memory"]%2 == 1, c.Nodes[0]
	users := 0
	harness.Eventually(c.T, 3*time.Minute, "memory being full", func() error {
		var body []byte
		expiry := time.Now().Add(24 * time.Hour)
		if byTick {
			expiry = time.Now().Add(20 * time.Second)
		}
		for end := users + 5000; users < end; users++ {
			body = fmt.Appendf(body, "{\"ID\":\"%s%d\",\"segment\":%q,\"expiredSegment\":%d}\n", ballast, users, ballast, expiry.Unix())
		}
		return harness.WantReply(http.MethodPost, first.Base+"/users", string(body), http.StatusServiceUnavailable, string(finding.MemoryFull), "Content-Type: application/x-ndjson")
	})
	c.T.Logf("memory is full after %d further memberships: the fullest node held %d KiB, and holds %d", users, held>>10, c.mostHeld()>>10)
	harness.Eventually(c.T, time.Minute, "a backup while memory is full", func() error {
		content, err := c.fetchBackup(first)
		if err == nil {
			c.wantIntact(content)
		}
		return err
	})
	victim, backedUp := c.pick(1), c.backUpOne()
	c.Kill(victim...)
	return func() {
		c.restart(victim)()
		harness.Eventually(c.T, 3*time.Minute, "all nodes taking writes again", func() error { return c.relieve(byTick) })
		backedUp()
		c.restartAllWith("")
	}
}

// relieve says why the ballast is not gone yet.
func (c *chaos) relieve(byTick bool) error {
	url := c.Nodes[0].Base + "/segments/" + ballast
	if harness.WantReply(http.MethodGet, url+"/count?consistency=linearizable", "", http.StatusOK, `"usersCount":0`) != nil {
		if byTick {
			return fmt.Errorf("%s has not expired", ballast)
		}
		return fmt.Errorf("%s was not empty; emptying it: %v", ballast, harness.WantReply(http.MethodDelete, url, "", http.StatusOK, ""))
	}
	return harness.OnEach(c.members(), func(n *harness.Node) error {
		got, err := harness.Send(c.T.Context(), workload.PostOf(n, workload.Lasting(workload.Unmodelled+n.ID, workload.Unmodelled+"probe")))
		if err == nil && got.Status >= 300 {
			err = fmt.Errorf("a write: %v", got)
		}
		return err
	})
}

func (c *chaos) restartAllWith(sections string) {
	c.Settings.More = follow.Allowed + c.receiver.Section + sections
	c.Kill(c.members()...)
	c.restart(c.members())()
	c.waitWell()
}

// upkeepView is the part of GET /cluster about memory and ticks.
type upkeepView struct {
	Nodes []struct {
		Vitals struct {
			Memory struct{ MembershipsBytes int64 }
		}
	}
	Tick struct{ Last int64 }
}

// mostHeld returns the bytes of the memberships on the fullest node.
func (c *chaos) mostHeld() (bytes int64) {
	harness.Eventually(c.T, time.Minute, "all nodes telling their memory", func() error {
		var view upkeepView
		err := harness.Get(c.T.Context(), c.Nodes[0].Base+"/cluster", &view)
		for _, n := range view.Nodes {
			bytes = max(bytes, n.Vitals.Memory.MembershipsBytes)
		}
		if err == nil && bytes == 0 {
			err = fmt.Errorf("they hold nothing: %+v", view)
		}
		return err
	})
	return bytes
}

// upkeep counts what has happened beside the faults. The ticks include those that a fault has skipped.
func (c *chaos) upkeep() map[string]int {
	counts := map[string]int{"backups": c.backups, "times that memory was full": c.made["full memory"], "purges": 0, "ticks": 0}
	for _, n := range c.Nodes {
		log, _ := os.ReadFile(n.Log) // harness.ReportLog tells of an error
		counts["purges"] += strings.Count(string(log), `msg="files purged of old user IDs"`)
		counts["checks of the copy"] += strings.Count(string(log), " differing=0 ")
		if found := regexp.MustCompile(`.* differing=[1-9].*`).Find(log); found != nil {
			c.T.Errorf("a false finding: %s", found)
		}
	}
	var view upkeepView
	if harness.Get(c.T.Context(), c.Nodes[0].Base+"/cluster", &view) == nil {
		counts["ticks"] = max(int(time.Unix(view.Tick.Last, 0).Sub(c.began)/chaosTickEvery), 0)
	}
	return counts
}

// awaitCheckOfCopy lets the cluster's check come to an end under writes. The faults leave few of them the time.
// The table grows with the run, and so does the time of a check. On a slow machine, the copy may never finish one
// replacement before the next, which keeps a check from ending, so they stop after a while.
func (c *chaos) awaitCheckOfCopy() {
	before, began := c.upkeep()["checks of the copy"], time.Now()
	defer c.churn.KeepsLists.Store(false)
	harness.Eventually(c.T, harness.CheckWithin+time.Since(c.began), "a check of the copy", func() error {
		c.churn.KeepsLists.Store(time.Since(began) > 30*time.Second)
		if time.Sleep(time.Second); c.upkeep()["checks of the copy"] == before && !c.T.Failed() {
			return errors.New("none has ended")
		}
		return nil
	})
}

// wantUpkeep fails a run in which any of that has not happened.
func (c *chaos) wantUpkeep() {
	for what, times := range c.upkeep() {
		if times == 0 {
			c.T.Errorf("there were no %s", what)
		}
	}
}
