package systemtest

import (
	"fmt"
	"testing"

	"headcount/internal/finding"
)

// seesTexts waits until the texts of the elements that a selector finds, joined by "|", match a regular expression.
func (b browser) seesTexts(selector, pattern string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`new RegExp(%q).test([...document.querySelectorAll(%q)].map(e => e.textContent).join("|"))`, pattern, selector))
}

// The view follows a cluster that is healthy, loses a node, refuses a segment, and stops answering.
func TestConsoleShowsTheCluster(t *testing.T) {
	parallelHeavy(t)
	c := startCluster(t, settings{postgresURL: newDatabase(t), more: "write: {memory_bytes_max: 2GiB}\n", cluster: map[string]string{"segments_max": "100"}})
	asked, third := c.nodes[0], c.nodes[2]
	b := openBrowser(t, asked.base+"/console#cluster")
	load := startLoad(t, bases(c.nodes[:2]), loadOptions{writers: 4, perSecond: 200, steady: true, bucketSeconds: 60, seed: 1})
	b.sees("Nothing needs attention")
	b.seesTexts(`.nodes [data-title="Writes a second"] > :first-child`, `^[1-9][^|]*\|[1-9][^|]*\|0$`)
	b.seesTexts(`.nodes [data-title="Commit latency"]`, `s p99median \d`)
	b.seesTexts(`.nodes [data-title="Memory"]`, `^(.* of 1 GiBprocess .* of 2 GiB\|?){3}$`)
	b.seesTexts(`.nodes [data-title="PostgreSQL lag"]`, `\d rows? waiting`)
	b.until(`document.querySelectorAll("[role=meter]").length === 6 && document.querySelector(".vital-trend path[d*=L]")`)
	b.until(`[...document.querySelectorAll(".shards tbody tr")].map(r => ["leader", "follower"].map(kind => r.querySelectorAll("." + kind).length)).join() === "1,2,1,2"`)
	b.look("cluster-healthy")

	c.kill(third)
	down := c.awaitFinding(finding.NodeDown, "n3")
	b.seesTexts(".findings li:first-child", `^CriticalNode n3: .*What to do: .*node-down · since \w+ \d`)
	b.sees(down.Advice)
	b.seesTexts(".nodes tbody tr:last-child", `^n3 no answer.*Nothing is known of it`)
	b.seesTexts(".shards tbody td:nth-child(4)", `^✕ missing\|✕ missing$`)
	b.until(`!/Nothing needs attention|headcount dismiss/.test(document.body.innerText)`)
	b.look("cluster-dead-node")
	c.start(third)
	b.sees("Nothing needs attention")
	b.until(`!document.querySelector(".missing")`)
	load.finish()

	c.pause(asked)
	b.sees("The state of the cluster is not known")
	b.until(`document.querySelector(".cluster.outdated") && !document.body.innerText.includes("Nothing needs attention")`)
	b.sees("What you see is from")
	b.look("cluster-no-answer")
	c.resume(asked)
	b.sees("Nothing needs attention")
	b.until(`!document.querySelector(".outdated") && !document.getElementById("trouble").innerText`)

	var body []byte
	for i := range 400 {
		body = fmt.Appendf(body, "{\"ID\":\"u%d\",\"segment\":\"list %d\"}\n", i, i)
	}
	eventually(t, findingWithin, "segments being refused", func() error {
		return wantReply("POST", asked.base+"/users", string(body), 200, "segments_max", "Content-Type: application/x-ndjson")
	})
	b.sees("headcount dismiss segments-full")
}

// No cluster of this release gives these replies, so real ones are altered in the page.
func TestConsoleShowsTheRepliesOfOtherReleases(t *testing.T) {
	parallelHeavy(t)
	c := newCluster(t, 1, settings{})
	c.startAll()
	c.waitReady(c.nodes...)
	b := openBrowser(t, c.nodes[0].base+"/console#cluster")
	b.seesTexts(".nodes td", "no limit")
	alter := func(statements string) {
		b.until(`(window.plainFetch ??= fetch, window.fetch = async (...request) => {
			const s = await (await plainFetch(...request)).json(); ` + statements + `; return Response.json(s) })`)
	}

	alter(`s.findings = [{code: "new-code", severity: "dire", shards: [0, 1, 2, 5], since: 1, message: "<img src=x> is wrong", advice: "<b>act</b>"}]`)
	b.seesTexts(".findings li", `^DireShards 0–2, 5: <img src=x> is wrong\.What to do: <b>act</b>\.new-code · since`)
	b.seesTexts(".verdict", "^1 finding$")

	alter(`delete s.findings; delete s.nodes[0].vitals`)
	b.sees("not known: n1 runs a release without findings")
	b.seesTexts(".nodes td", "^It reports no vitals[^|]*$")
	b.seesTexts(".totals div", `Writes a second–\|`)
}
