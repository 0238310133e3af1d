package systemtest

import (
	"testing"

	"headcount/systemtest/internal/browser"
	"headcount/systemtest/internal/harness"
)

func TestConsoleFollowsPausedNodes(t *testing.T) {
	harness.ParallelHeavy(t)
	c := harness.StartCluster(t, harness.Settings{})
	own, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	lifetimes{"sports": {"u1": 30, "u2": 30}, "news": {"u1": 30}}.post(t, own)
	b := browser.Open(t, own.Base+"/console#cluster")
	b.Sees("Nothing needs attention")

	// There is no good news above a fault, and the line about findings goes with them.
	b.Value(`new MutationObserver(() => window.contradiction ||= document.querySelector("main:has(.verdict.good):has(.cluster .bad)")?.innerText)
		.observe(document.body, {subtree: true, childList: true, attributes: true})`)
	c.Pause(second)
	c.Pause(third)
	b.Until(`document.querySelector(".verdict.bad")`)
	b.Follow("#segments")
	b.Sees("Tell your administrator")
	b.Follow("#cluster")
	b.Until(`document.querySelector(".verdict.bad")`)
	c.Resume(second)
	c.Resume(third)
	b.Sees("Nothing needs attention")
	b.Value(`addEventListener("hashchange", () => window.line = document.querySelector("#health").innerText, {once: true})`)
	b.Follow("#segments")
	b.Shows("tbody a", "sports", "news")
	if line, page := b.Value("window.line"), b.Value("window.contradiction ?? ''"); line != "" || page != "" {
		t.Errorf("after the recovery, the list began with %q. Good news stood above a fault in %q", line, page)
	}

	// The page says that its own node hangs, and does not wait for the search to time out.
	b.Value(`(timeout => AbortSignal.timeout = ms => timeout(ms > 5000 ? 600_000 : ms))(AbortSignal.timeout.bind(AbortSignal))`)
	c.Pause(own)
	b.TabTo("#search", "news")
	b.Shows(".toolbar [role=status]", "Loading…")
	b.Until(`getComputedStyle(document.querySelector(".segments")).opacity < 1`)
	b.SeesTexts("#trouble", "^Headcount does not answer")
	b.Shows("#trouble a", second.HTTP, third.HTTP)
	b.Look("own-node-paused")
	other := b.NewTab(b.Value(`document.querySelector("#trouble a").href`))
	other.Shows("tbody a", "news")
	c.Resume(own)
	b.Front().Shows("tbody a", "news")
	b.Shows("#trouble:not(:empty), [aria-busy]")
}
