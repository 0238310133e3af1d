package systemtest

import (
	"net/http"
	"strings"
	"testing"

	"headcount/systemtest/internal/harness"
)

func TestConsoleSaysWhatIsTrue(t *testing.T) {
	harness.ParallelHeavy(t)
	c := openSlowConsole(t)
	c.TabTo("#token", c.whole+"\r")
	c.Sees("5 segments")
	c.run("an outage that has ended", consoleEndsTheNoticeOfAnOutage)
	c.run("input that is refused", consoleExplainsBadInput)
	c.run("spaces around a name", consoleTrimsNames)
	c.run("a double-click", consoleTakesADoubleClickOnce)
	c.run("a second watch", consoleSaysWhatAWatchLeaves)
	c.run("a token with a prefix, which is then revoked", consoleExplainsTheTokensLimits)
}

func consoleEndsTheNoticeOfAnOutage(t *testing.T, c slowConsole) {
	reconnect := c.network.disconnect(t)
	c.TabTo("#download", "\r")
	c.Shows("main .notice.bad", "No file was saved. Headcount does not answer.")
	reconnect()
	c.Shows("main .notice:not(.bad)", "No file was saved. Headcount was not available, but answers again now.")
	c.Look("outage-ended")
}

func consoleExplainsBadInput(_ *testing.T, c slowConsole) {
	c.openSaved("taken", "buyers")
	c.TabTo("[name=change]", "\r")
	c.Press("[name=q]", `buyers AND "a\qb"`)
	c.TabTo("[name=write]", "\r")
	c.SeesTexts("form .bad", `^Not saved\. This title has an unknown escape`)
	c.Until(`(e => e.name === "q" && e.selectionStart === 11 && e.selectionEnd === 11)(document.activeElement)`)
	c.Look("bad-expression")
	c.Press("[name=q]", "buyers")
	c.Shows("form .notice")

	// Each message goes when what it is about has changed.
	c.openBuilder("taken")
	c.Value(`document.querySelector("[name=description]").value = "é".repeat(515)`)
	c.TabTo("[name=write]", "\r")
	c.Shows("form .bad", "Not saved. The description is too long. Shorten it by 3 characters.")
	c.TabTo("#none", "unsubscribed\r")
	c.Shows("#count-now strong", "2")
	c.Shows("form .notice")
	c.Press("[name=description]", "short\r")
	c.Sees("already exists")
	c.Press("[name=audience]", "free")
	c.Shows("form .notice")

	c.Follow("#user")
	c.TabTo("#user-id", strings.Repeat("é", 65)+"\r")
	c.SeesTexts("main .bad", "^A user ID has at most 128 bytes")
}

func consoleTrimsNames(t *testing.T, c slowConsole) {
	c.openSaved("mail", "readers")
	c.openBuilder("new")
	c.Press("[name=audience]", "  \r")
	c.Sees("It cannot be empty")
	c.Press("[name=audience]", "mail \r")
	c.Sees("mail already exists")

	// The API takes such names, so their spaces are made visible.
	for _, name := range []string{"mail%20", "%20%20"} {
		c.await(t, http.MethodPut, "/audiences/"+name, `{"q":"buyers"}`, http.StatusCreated, "")
	}
	c.Follow("#audiences")
	c.Until(`[...document.querySelectorAll("tbody a")].map(a => getComputedStyle(a, "::after").content === '"”"' ? "“" + a.text + "”" : a.text)
		.join().startsWith("“  ”,mail,“mail ”")`)
	c.Look("padded-names")
}

func consoleSaysWhatAWatchLeaves(t *testing.T, c slowConsole) {
	const entered = "#changes tbody td:nth-child(2)"
	c.Follow("#segments/readers")
	c.TabTo("[name=watch]", "\r")
	c.Sees("No entries or exits")
	lifetimes{"readers": {"ed": 30}}.post(t, c.node, "Authorization: Bearer "+c.whole)
	c.Shows(entered, "1")
	c.TabTo("[name=unwatch]", "\r")
	c.Sees("the list of who entered and left starts empty, and only the numbers for each day remain")
	c.TabTo("#changes [name=write]", "\r")
	c.TabTo("[name=watch]", "\r")
	c.Shows(entered, "1")
	c.Sees("If it was watched before, the numbers include that time too")
	c.TabTo("#events [name=examples]", "\r")
	c.Sees("There are no such events")
	c.Look("second-watch")
}

func consoleExplainsTheTokensLimits(t *testing.T, c slowConsole) {
	before := readText(t, c.tokensFile)
	limited := strings.TrimSpace(harness.Command(t, "token", "new", "--add-to", c.tokensFile, "--name", "shop", "--role", "read,members", "--prefix", "buy").Stdout)
	awaitStatus := func(status int) {
		harness.Eventually(t, harness.FindingWithin, "the tokens", func() error {
			return harness.WantReply("GET", c.node.Base+"/token", "", status, "", "Authorization: Bearer "+limited)
		})
	}
	awaitStatus(http.StatusOK)
	c.Follow("#audience?all=buyers&none=unsubscribed")
	c.signIn(limited)
	c.SeesTexts("main .bad", `limited to titles that begin with "buy", so it may not use "unsubscribed"\.$`)
	c.TabTo(`[aria-label="Remove unsubscribed"]`, "\r")
	c.Sees("No other segment")

	// The builder does not refresh itself, so only the download can find it out.
	harness.WriteText(t, before, c.tokensFile)
	awaitStatus(http.StatusUnauthorized)
	c.TabTo("#members [name=csv]", "\r")
	c.Until(signedOut)
	c.Sees("That token was not accepted")
}
