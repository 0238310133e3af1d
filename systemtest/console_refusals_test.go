package systemtest

import (
	"testing"

	"headcount/systemtest/internal/postgres"
)

func consoleExplainsAnEmptyExclusion(_ *testing.T, c slowConsole) {
	const refusal = "This audience excludes bounced, which has no members."
	c.openSaved("typo", "buyers AND NOT consent:opted-out AND NOT bounced")
	c.TabTo("#members [name=csv]", "\r")
	c.Sees("No file was saved. " + refusal)
	c.Look("empty-exclusion")
	wantMembersFile(c.Tab, "confirm", "typo.csv", "ann", "cy")

	// The choice lasts for one list.
	c.TabTo("#members [name=examples]", "\r")
	c.Sees("No members are shown. " + refusal)
	c.TabTo("#members [name=confirm]", "\r")
	c.Shows(".examples li", "ann", "cy")

	c.Follow("#user")
	c.TabTo("#user-id", "ann\r")
	c.SeesTexts("main .warn", "bounced")
	c.Shows(`main [href="#audiences/typo"]`)
}

func consoleExplainsAnIncompleteList(t *testing.T, c slowConsole) {
	postgres.Execute(t, c.database, `DELETE FROM users WHERE id = 'cy' AND segment = 'buyers'`)
	c.Follow("#audience?all=buyers&none=bounced")
	c.TabTo("#members [name=examples]", "\r")
	c.Sees("This audience excludes bounced")
	c.TabTo("#members [name=confirm]", "\r")
	c.Sees("No members are shown. This list may be incomplete")
	c.Look("list-incomplete")
	c.TabTo("#members [name=confirm]", "\r")
	c.Shows(".examples li", "ann", "bob")
	c.Sees("This list may lack members.")
}
