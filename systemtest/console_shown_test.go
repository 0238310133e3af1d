package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"headcount/systemtest/internal/harness"
)

func TestConsoleUsesWhatItShows(t *testing.T) {
	harness.ParallelHeavy(t)
	c := openSlowConsole(t)
	c.TabTo("#token", c.whole+"\r")
	c.Sees("5 segments")
	c.run("a title that is not added", consoleWaitsForATypedTitle)
	c.run("a title that is being completed", consoleWaitsForACompletion)
	c.run("a definition that somebody has changed", consoleListsTheShownDefinition)
	c.run("a definition that is being changed", consoleWaitsForAChange)
	c.run("AND beside OR", consoleAsksAboutPrecedence)
	c.run("a part of a word", consoleCompletesWholeWords)
	c.run("an empty exclusion", consoleExplainsAnEmptyExclusion)
	c.run("an incomplete list", consoleExplainsAnIncompleteList) // last, because it damages the database
}

// openBuilder shows the buyers in the builder, with a name to save them under.
func (c slowConsole) openBuilder(name string) {
	c.T.Helper()
	c.Follow("#audience?all=buyers&name=" + name)
	c.Until(fmt.Sprintf(`document.querySelector("[name=audience]")?.value === %q`, name))
	c.Shows("#count-now strong", "3")
}

// openSaved saves an audience, and shows its page.
func (c slowConsole) openSaved(name, q string) {
	c.T.Helper()
	c.await(c.T, http.MethodPut, "/audiences/"+name, fmt.Sprintf(`{"q":%q}`, q), http.StatusCreated, "")
	c.Follow("#audiences/" + name)
	c.Shows("h1, #definition code", name, q)
}

// clickAllLists clicks every button that lists members.
func (c slowConsole) clickAllLists() {
	c.T.Helper()
	for _, button := range []string{"csv", "spreadsheet", "examples"} {
		c.Click("#members [name=" + button + "]")
	}
}

// wantNothingUsed wants that the page has begun no list and no save.
func (c slowConsole) wantNothingUsed() {
	c.T.Helper()
	c.Value(`(window.flushed = false, fetch("healthz").then(() => window.flushed = true))`) // follows any such request
	c.Until("window.flushed")
	if uses := c.network.takeUses(); len(uses) > 0 {
		c.T.Fatalf("the console has listed or saved %q, which is not what the screen shows", uses)
	}
}

// wantOptOutsLeftOut downloads the audience on the screen. Neither this list nor an earlier list or save may lack the exclusion.
func (c slowConsole) wantOptOutsLeftOut(file string) {
	c.T.Helper()
	wantMembersFile(c.Tab, "csv", file, "ann", "cy")
	for _, use := range c.network.takeUses() {
		if !strings.Contains(use, "NOT consent:opted-out") {
			c.T.Errorf("the console has listed or saved an audience without the exclusion on the screen: %q", use)
		}
	}
}

func consoleWaitsForATypedTitle(_ *testing.T, c slowConsole) {
	c.openBuilder("typed")
	c.TabTo("#none", "consent:opted-out")
	c.clickAllLists()
	c.Click("[name=write]")
	c.wantNothingUsed()
	c.Sees("The text in “In none of” is not added yet")
	c.Look("title-not-added")

	c.TabTo(".title-field:has(#none) button", "\r")
	c.Shows(".chips a", "buyers", "consent:opted-out")
	c.wantOptOutsLeftOut("audience.csv")
	c.TabTo("[name=write]", "\r")
	c.Shows("#definition code", "buyers AND NOT consent:opted-out")
}

func consoleWaitsForACompletion(t *testing.T, c slowConsole) {
	c.openBuilder("completed")
	release := c.network.hold(t, func(r *http.Request) bool { return r.URL.Query().Has("search") })
	c.TabTo("#none", "consent:opted-out\r")
	c.clickAllLists()
	c.Click("[name=write]")
	c.wantNothingUsed()
	c.Sees("Adding the title to “In none of”")

	c.TabTo("#any", "")
	release()
	c.Shows(".chips a", "buyers", "consent:opted-out")
	c.Until(`document.activeElement.id === "any"`)
	c.wantOptOutsLeftOut("audience.csv")
}

func consoleListsTheShownDefinition(t *testing.T, c slowConsole) {
	c.openSaved("changed", "buyers")
	isRefresh := func(r *http.Request) bool { return r.URL.RequestURI() == "/tools/audiences/changed" }
	c.network.hold(t, isRefresh)
	c.await(t, http.MethodPut, "/audiences/changed", `{"q":"buyers AND NOT consent:opted-out"}`, http.StatusOK, "")
	c.TabTo("#members [name=csv]", "\r")
	c.Shows("#members [role=status]", "The audience has changed. No file was saved.")
	c.Shows("#definition code", "buyers AND NOT consent:opted-out")

	// A change that comes after the page has checked the definition does not reach the file.
	release := c.network.hold(t, func(r *http.Request) bool { return isRefresh(r) || strings.HasSuffix(r.URL.Path, "/users") })
	file := c.Download("changed.csv", func() {
		c.TabTo("#members [name=csv]", "\r")
		harness.Eventually(t, 30*time.Second, "the request for the list", func() error {
			if len(c.network.takeUses()) == 0 {
				return errors.New("it has not come")
			}
			return nil
		})
		c.await(t, http.MethodPut, "/audiences/changed", `{"q":"readers"}`, http.StatusOK, "")
		release()
	})
	if ids := strings.Fields(string(file)); !slices.Equal(ids, []string{"id", "ann", "cy"}) {
		t.Errorf("the file has %q, want ann and cy", ids)
	}
}

func consoleWaitsForAChange(_ *testing.T, c slowConsole) {
	c.openSaved("edited", "buyers")
	c.TabTo("[name=change]", "\r")
	c.Press("[name=q]", "buyers AND NOT consent:opted-out")
	c.clickAllLists()
	c.wantNothingUsed()
	c.Sees("first finish or cancel the form")
	c.TabTo("[name=write]", "\r")
	c.Shows("#definition code", "buyers AND NOT consent:opted-out")
	c.wantOptOutsLeftOut("edited.csv")
}

func consoleAsksAboutPrecedence(t *testing.T, c slowConsole) {
	c.openSaved("mixed", "buyers")
	c.TabTo("[name=change]", "\r")
	for _, typed := range [][2]string{
		{`a and not b or(c OR "x OR y" AND d)AND e`, `(a and not b) or((c OR ("x OR y" AND d))AND e)`},
		{"buyers OR readers AND NOT consent:opted-out", "buyers OR (readers AND NOT consent:opted-out)"},
	} {
		c.Press("[name=q]", typed[0])
		c.Shows("[name=confirm]") // the question about the previous text
		c.TabTo("[name=write]", "\r")
		c.Shows("form .definition", typed[1])
	}
	c.Look("precedence")
	c.wantNothingUsed()
	c.TabTo("[name=confirm]", "\r")
	c.Shows("#definition code", "buyers OR (readers AND NOT consent:opted-out)")

	c.TabTo("[name=change]", "\r")
	c.Press("[name=q]", "(buyers OR readers) AND NOT consent:opted-out")
	c.TabTo("[name=write]", "\r")
	c.Shows("#definition code", "(buyers OR readers) AND NOT consent:opted-out")

	c.openSaved("by-command", "a OR b AND NOT c")
	c.Sees("this means: a OR (b AND NOT c)")
}

func consoleCompletesWholeWords(_ *testing.T, c slowConsole) {
	c.openBuilder("words")
	c.TabTo("#all", "subscribed\r")
	c.Shows(".chips a", "buyers", "subscribed")

	c.TabTo("#all", "male")
	c.Shows("#all-options:not([aria-busy]) .name", "gender:female")
	c.Do(chromedp.KeyEvent("\r"))
	c.Shows(".chips a", "buyers", "subscribed", "male")

	c.TabTo("#all", "female\r")
	c.Shows(".chips a", "buyers", "subscribed", "male", "gender:female")
}
