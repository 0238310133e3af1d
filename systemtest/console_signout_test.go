package systemtest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/chromedp/chromedp"

	"headcount/systemtest/internal/harness"
)

func TestConsoleShowsNothingWithoutItsToken(t *testing.T) {
	harness.ParallelHeavy(t)
	c := openSlowConsole(t)
	c.run("signing in while offline", consoleWaitsForTheRoles)
	c.run("signing out while offline", func(t *testing.T, c slowConsole) {
		c.showMembers()
		c.network.disconnect(t)
		c.signOutAtOnce()
	})
	c.run("signing out while the node hangs", func(t *testing.T, c slowConsole) {
		c.showMembers()
		c.network.hold(t, func(*http.Request) bool { return true })
		c.signOutAtOnce()
	})
	c.run("a lookup in the history", consoleForgetsLookups)
	c.run("tabs that were away", consoleSignsOutAbsentTabs)
}

// signedOut is an expression that is true if the page has nothing but the sign-in form.
const signedOut = `document.querySelector("h1")?.textContent === "Sign in" && !document.querySelector("nav a:not([hidden]), #members")`

// signIn signs out first, if the tab has a token.
func (c slowConsole) signIn(token string) {
	c.T.Helper()
	c.Until(`document.querySelector("#token, #sign-out:not([hidden])")`)
	if c.Value(`!document.querySelector("#token")`) == "true" {
		c.TabTo("#sign-out", "\r")
	}
	c.TabTo("#token", token+"\r")
}

// showMembers signs in, and puts the IDs of the buyers on the screen.
func (c slowConsole) showMembers() {
	c.T.Helper()
	c.Follow("#audience?all=buyers")
	c.signIn(c.whole)
	c.TabTo("#members [name=examples]", "\r")
	c.Shows(".examples li", "ann", "bob", "cy")
}

// signOutAtOnce wants the screen cleared by the time that the key has been handled.
func (c slowConsole) signOutAtOnce() {
	c.T.Helper()
	c.TabTo("#sign-out", "\r")
	if c.Value(signedOut) != "true" {
		c.T.Errorf("after signing out, the page says: %s", c.Value("document.body.innerText"))
	}
}

func consoleWaitsForTheRoles(t *testing.T, c slowConsole) {
	c.Shows("h1", "Sign in")
	c.Follow("#audience?all=buyers")
	reconnect := c.network.disconnect(t)
	c.signIn(c.reader)
	c.Sees("Headcount does not answer")
	c.Shows("nav a:not([hidden]), main button")
	c.Look("roles-unknown")

	reconnect()
	c.Shows("#count-now strong", "3")
	c.Sees("You may not save audiences")
	c.Sees("Ask your administrator for the role members")
	c.Shows("nav a:not([hidden])", "Segments", "Audience", "Saved", "User")
}

func consoleSignsOutAbsentTabs(t *testing.T, c slowConsole) {
	elsewhere := serveSite(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<!doctype html>Elsewhere") }))
	leave := func() slowConsole {
		away := c
		away.Tab = c.NewTab(c.url)
		away.showMembers()
		away.Value("window.asLeft = true")
		away.Do(chromedp.Navigate(elsewhere))
		return away
	}
	c.showMembers()
	kept, reloaded := leave(), leave()
	c.Front().TabTo("#sign-out", "\r")
	c.Until(signedOut)
	c.signIn(c.reader) // which must not revive the other tabs' tokens

	kept.Front().Value("history.back()")
	kept.Until(signedOut)
	kept.Until(storedTokens + ` === "0,0"`)
	if kept.Value("window.asLeft") != "true" {
		t.Error("the browser has loaded the page again, so its back/forward cache is not tested")
	}

	reloaded.Front().Do(chromedp.Navigate(c.url))
	reloaded.Until(signedOut)
	reloaded.Until(storedTokens + ` === "0,0"`)
}
