package systemtest

import (
	"testing"

	"headcount/systemtest/internal/harness"
)

func TestConsoleOnATouchScreen(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	lifetimes{"sports": {"u1": 3, "u2": 9}, "news": {"u1": 30}}.post(t, n)
	b := openConsole(t, underPrefix(n))
	b.AsPhone()
	for _, view := range []struct{ name, place, ready string }{
		{"segments", "segments", "2 segments"},
		{"audience", "audience?all=sports&none=news", "No other segment"},
		{"segment", "segments/sports", "Drag across the chart"},
	} {
		b.Follow("#" + view.place)
		b.Sees(view.ready)
		b.Until(`[...document.querySelectorAll("nav a, button, input, summary, .segments a")].every(e => !e.checkVisibility() || e.offsetHeight >= 44)`)
		b.Look("touch-" + view.name)
	}

	const chart, caption = "#forecast .u-over", "#forecast .zoom small"
	hint := b.Text(caption)
	b.Swipe(chart, 0, 0)
	b.SeesTexts("#forecast .reading", "^1 user on ")
	b.Shows(caption, hint)
	b.Swipe(chart, -80, 0)
	b.SeesTexts(caption, "^Zoomed to ")
	zoomed := b.Text(caption)
	b.Value(`addEventListener("pointercancel", () => window.isScrolling = true)`)
	b.Swipe(chart, 20, 120)
	b.Until("window.isScrolling")
	b.Shows(caption, zoomed)
}

func consoleTakesADoubleClickOnce(_ *testing.T, c slowConsole) {
	c.Value(`(create => { window.files = 0; URL.createObjectURL = blob => (files++, create(blob)) })(URL.createObjectURL)`)
	// A second download would have begun by the time that the click has been handled, and would disable the button.
	for _, view := range []struct{ place, button, file string }{
		{"#segments", "#download", "segments.csv"},
		{"#audience?all=buyers", "#members [name=csv]", "audience.csv"},
	} {
		c.Follow(view.place)
		c.Until(`document.querySelector("tbody a")?.checkVisibility() && document.querySelector("` + view.button + `")`)
		c.Value("files = 0")
		const isIdle = `files === 1 && !document.querySelector("#download[aria-disabled=true], #members [aria-disabled=true]")`
		c.Download(view.file, func() { c.DoubleClick(view.button, isIdle) })
		if c.Value(isIdle) != "true" {
			c.T.Errorf("a double-click saves %s twice", view.file)
		}
	}

	// The next title takes the place of the one that is removed.
	c.Follow("#audience?all=buyers&none=out-1&none=out-2")
	c.DoubleClick(`[aria-label="Remove out-1"]`, `document.querySelectorAll(".chips a").length === 2`)
	c.Shows(".chips a", "buyers", "out-2")
}
