package manual

import (
	"fmt"
	"testing"

	"headcount/bench/local"
	"headcount/internal/testenv"
)

func TestMovingAnAnonymousID(t *testing.T) {
	testenv.Slow(t)
	needPrograms(t, "bash", "jq")
	_, o := startCluster(t, local.Options{})
	follow := follower(t, openTerminal(t, o.Port))
	// After each of a script's commands, the function notes the audiences of the user $watched. "a" sorts before "optout".
	follow(example{output: "…\n", code: fmt.Sprintf(`cd %q; export PATH=$PWD:$PATH
headcount set write.expiry_step 1h
headcount put anon-17 sports --expires-in 3d; headcount put anon-17 optout
headcount saved put reachable '(sports OR a) AND NOT optout'
headcount get anon-17 >before
headcount() {
	command headcount "$@" || return
	[ -z "${watched-}" ] || command headcount saved of -- "$watched" >>handed-out
}
export -f headcount
export watched=ann@example.com
`, o.Dir)})
	follow(sectionOf(t, "docs/RECIPES.md", "Moving an anonymous ID to an account")...)
	follow(example{output: "SEGMENT EXPIRES\noptout never\n", code: `bash move-id anon-17 ann@example.com >/dev/null
headcount get ann@example.com | diff before -; headcount get anon-17; cat handed-out
`})

	// Odd names, a later expiry of the account, and an opt-out that only the account has, and a synced audience.
	follow(example{output: "never\nnever\nnever\nabsent\n", code: `watched=-bob
{
headcount put -- -bob optout; headcount put --expires-in never -- -bob sports
for title in a sports '-c\d "$e" *'; do headcount put --expires-in 2d -- 'anon 18' "$title"; done
headcount put --expires-in never -- 'anon 18' synced
bash move-id 'anon 18' -bob
} >/dev/null
headcount get -- -bob sports; headcount get -- -bob optout; headcount get 'anon 18' optout; headcount get -- -bob synced 2>/dev/null
[ "$(headcount get -- -bob '-c\d "$e" *')" != absent ]; cat handed-out
bash move-id -bob -bob 2>/dev/null && echo moved onto itself || true
`})

	follow(example{output: "…\"cy\" is suppressed until …\n…\"di\" is suppressed permanently\n…\"anon-21\" is suppressed permanently\nID SEGMENT EXPIRES\n", code: `watched=
{
headcount put cy sports; headcount rm anon-19 --suppress 90d; bash move-id anon-19 cy
headcount put di sports; headcount rm anon-20 --suppress never; bash move-id anon-20 di
headcount put ed optout; headcount rm anon-21 --suppress 1d; bash move-id anon-21 ed
} >/dev/null 2>&1
headcount lookup cy di anon-21
`})
}
