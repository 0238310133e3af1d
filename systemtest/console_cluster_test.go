package systemtest

import (
	"fmt"
	"testing"

	"headcount/internal/finding"
	"headcount/systemtest/internal/browser"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// The view follows a cluster that is healthy, loses a node, refuses a segment, and stops answering.
func TestConsoleShowsTheCluster(t *testing.T) {
	harness.ParallelHeavy(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: postgres.NewDatabase(t), More: "write: {memory_bytes_max: 2GiB}\n", Cluster: map[string]string{"segments_max": "100"}})
	asked, third := c.Nodes[0], c.Nodes[2]
	b := browser.Open(t, asked.Base+"/console#cluster")
	load := workload.Start(t, harness.Bases(c.Nodes[:2]), workload.Options{Writers: 4, PerSecond: 200, Steady: true, BucketSeconds: 60, Seed: 1})
	b.Sees("Nothing needs attention")
	b.SeesTexts(`.nodes [data-title="Writes a second"] > :first-child`, `^[1-9][^|]*\|[1-9][^|]*\|0$`)
	b.SeesTexts(`.nodes [data-title="Commit latency"]`, `s p99median \d`)
	b.SeesTexts(`.nodes [data-title="Memory"]`, `^(.* of 1 GiBprocess .* of 2 GiB\|?){3}$`)
	b.SeesTexts(`.nodes [data-title="PostgreSQL lag"]`, `\d rows? waiting`)
	b.Until(`document.querySelectorAll("[role=meter]").length === 6 && document.querySelector(".vital-trend path[d*=L]")`)
	b.Until(`[...document.querySelectorAll(".shards tbody tr")].map(r => ["leader", "follower"].map(kind => r.querySelectorAll("." + kind).length)).join() === "1,2,1,2"`)
	b.Look("cluster-healthy")

	c.Kill(third)
	down := c.AwaitFinding(finding.NodeDown, "n3")
	b.SeesTexts(".findings li:first-child", `^CriticalNode n3: .*What to do: .*node-down · since \w+ \d`)
	b.Sees(down.Advice)
	b.SeesTexts(".nodes tbody tr:last-child", `^n3 no answer.*There are no measurements`)
	b.SeesTexts(".shards tbody td:nth-child(4)", `^✕ missing\|✕ missing$`)
	b.Until(`!/Nothing needs attention|headcount dismiss/.test(document.body.innerText)`)
	b.Look("cluster-dead-node")
	c.Start(third)
	b.Sees("Nothing needs attention")
	b.Until(`!document.querySelector(".missing")`)
	load.Finish()

	c.Pause(asked)
	b.Sees("The state of the cluster is not known")
	b.Until(`document.querySelector(".cluster.outdated") && !document.body.innerText.includes("Nothing needs attention")`)
	b.Sees("What you see is from")
	b.Look("cluster-no-answer")
	c.Resume(asked)
	b.Sees("Nothing needs attention")
	b.Until(`!document.querySelector(".outdated") && !document.getElementById("trouble").innerText`)

	var body []byte
	for i := range 400 {
		body = fmt.Appendf(body, "{\"ID\":\"u%d\",\"segment\":\"list %d\"}\n", i, i)
	}
	harness.Eventually(t, harness.FindingWithin, "segments being refused", func() error {
		return harness.WantReply("POST", asked.Base+"/users", string(body), 200, "segments_max", "Content-Type: application/x-ndjson")
	})
	b.Sees("segments-full")
	b.Until(`!document.body.innerText.includes("headcount dismiss")`)
	b.TabTo(".findings .commands summary", "\r")
	b.Sees("headcount dismiss segments-full")
}

func TestConsoleShowsAnOutageOfPostgresAsOneProblem(t *testing.T) {
	harness.ParallelHeavy(t)
	server := postgres.StartOwn(t)
	n := harness.StartCluster(t, harness.Settings{PostgresURL: server.Database}).Nodes[0]
	b := browser.Open(t, n.Base+"/console#cluster")
	const tile = ".totals > :last-child dd"
	b.Shows(tile, "up to date")

	server.Stop()
	load := workload.Start(t, []string{n.Base}, workload.Options{Writers: 1, PerSecond: 50, Steady: true, BucketSeconds: 60, Seed: 1})
	b.Shows(tile+" .bad", "failing")
	b.SeesTexts(tile+" small", `^outbox of waiting changes <?[\d.]+% full\|room for about \d`)
	b.TabTo(".findings summary", "\r")
	b.Sees("postgres-unchecked")
	b.Shows(".verdict.warn", "1 finding")
	b.SeesTexts(".findings li", `^Warning[^|]*postgres-failing · since[^|]*$`)
	const replies = `performance.getEntriesByType("resource").filter(e => e.name.endsWith("/cluster")).length`
	b.Until(replies + " > 1 + " + b.Value(replies))
	b.Sees("postgres-unchecked") // it stays unfolded
	b.Look("cluster-without-postgres")

	load.Finish()
	server.Start()
	b.Shows(tile, "up to date")
	b.Sees("Nothing needs attention")
}

// No cluster of this release gives these replies, so real ones are altered in the page.
func TestConsoleShowsTheRepliesOfOtherReleases(t *testing.T) {
	harness.ParallelHeavy(t)
	c := harness.NewCluster(t, 1, harness.Settings{})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	b := browser.Open(t, c.Nodes[0].Base+"/console#cluster")
	b.SeesTexts(".nodes td", "no limit")
	alter := func(statements string) {
		b.Until(`(window.plainFetch ??= fetch, window.fetch = async (...request) => {
			const s = await (await plainFetch(...request)).json(); ` + statements + `; return Response.json(s) })`)
	}

	alter(`s.findings = [{code: "new-code", severity: "dire", shards: [0, 1, 2, 5], since: 1, message: "<img src=x> is wrong", advice: "<b>act</b>"}]`)
	b.SeesTexts(".findings li", `^DireShards 0–2, 5: <img src=x> is wrong\.What to do: <b>act</b>\.new-code · since`)
	b.SeesTexts(".verdict", "^1 finding$")

	// A lag is explained only while one is shown, and with that number.
	b.Shows(".lag", "")
	alter(`s.findings = []; s.shards[0].leader = ""; s.shards[0].replicas[0].lag = 7`)
	b.Shows(".behind", " −7")
	b.SeesTexts(".verdict.warn", "^Something below is not in order") // a shard without a leader, and no finding yet
	b.Look("cluster-before-a-finding")
	b.SeesTexts(".lag", "^−7 means that a copy is 7 entries behind")

	alter(`delete s.nodes[0].vitals`)
	b.SeesTexts(".nodes td", "^This node reports no measurements[^|]*$")
	b.SeesTexts(".totals div", `Writes a second–\|`)
}
