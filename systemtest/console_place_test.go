package systemtest

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"headcount/systemtest/internal/harness"
)

func TestConsoleKeepsTheUsersPlace(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	sizes := map[string]int{}
	for i := range 50 {
		sizes[fmt.Sprintf("list-%02d", i)] = 2
	}
	sized(sizes).post(t, n)
	b := openConsole(t, underPrefix(n))
	b.Do(chromedp.EmulateViewport(1000, 500))
	const link, hasFocus = `[href="#segments/list-40"]`, `document.activeElement.textContent === "list-40"`

	// The focus stays with a row that moves down, and up.
	b.Press(link, "")
	sized(map[string]int{"list-45": 3}).post(t, n)
	b.Shows("tbody tr:nth-child(42) a", "list-40")
	b.Until(hasFocus)
	sized(map[string]int{"list-40": 3}).post(t, n)
	b.Shows("tbody tr:nth-child(-n+3) a", "list-40", "list-45", "list-00")
	b.Until(hasFocus)

	b.TabTo("#by-title", "\r")
	b.Shows("tbody tr:nth-child(41) a", "list-40")
	b.Press(link, "")
	scrolled := b.Value("scrollY")
	b.Press(link, "\r")
	b.Shows("h1", "list-40")
	b.Until("scrollY === 0 && " + scrolled + " > 500")
	b.Value("history.back()")
	b.Until(hasFocus + " && scrollY === " + scrolled)

	// Questions are asked again, and the browser's history learns no user ID.
	b.Value("history.forward()")
	b.TabTo("#other", "list-45\r")
	b.Sees("3 users in both")
	b.TabTo("#user-id", "u1\r")
	b.Sees("u1 is in 50 segments")
	b.Follow("#user")
	b.Shows("h1", "Look up a user")
	b.Until(`document.querySelector("#user-id").value === ""`)
	b.TabTo("#user-id", "u2\r")
	b.TabTo(link, "\r")
	b.Shows("h1", "list-40")
	b.Value("history.back()")
	b.Sees("u2 is in 2 segments.")
	b.Until(hasFocus + ` && document.querySelector("#user-id").value === "u2"`)
	b.Until(`!JSON.stringify([location.href, history.state, sessionStorage, localStorage]).includes("u2")`)
	b.Value("history.back()")
	b.Sees("3 users in both")
	b.Sees("u1 is in 50 segments")
}

// Back must not show the next person at this browser whom the last one has looked up.
func consoleForgetsLookups(_ *testing.T, c slowConsole) {
	c.signIn(c.whole)
	c.TabTo(`nav [href="#user"]`, "\r")
	c.TabTo("#user-id", "ann\r")
	c.TabTo("tbody a", "\r")
	c.Shows("h1", "buyers")
	c.signIn(c.reader)
	c.Shows("h1", "buyers")
	c.Value("history.back()")
	c.Shows("h1", "Look up a user")
	c.Until(`document.querySelector("#user-id").value === ""`)
}
