package systemtest

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// plantedBug is a change of one line that a test must notice.
type plantedBug struct {
	name     string
	file     string
	old, new string
	test     string // the arguments of go test
	chaos    string // the kinds of fault, if that is TestChaos
}

var plantedBugs = []plantedBug{
	{
		name: "writes are acknowledged before they are synced",
		file: "raftgroup/internal/disk/fdatasync_linux.go", old: "err := syscall.Fdatasync(int(f.Fd()))", new: "err := error(nil)",
		test: "./systemtest -run TestWholeClusterLosesPower",
	},
	{
		name: "the journal is not synced",
		file: "raftgroup/internal/logstore/journal.go", old: "errors.Join(err, disk.Fdatasync(j.file))", new: "err",
		test: "./systemtest -run TestWholeClusterLosesPower",
	},
	{
		name: "the journal begins anew before the logs are synced",
		file: "raftgroup/internal/logstore/journal.go", old: "return disk.Fdatasync(segment) })", new: "_ = segment; return nil })",
		test: "./raftgroup/internal/logstore -run TestACheckpoint",
	},
	{
		name: "a leader answers before its own disk has the write",
		file: "raftgroup/internal/logstore/write_behind.go", old: "first != 0 && index >= first {", new: "first != 0 && index > first+1<<20 {",
		test: "./raftgroup -run TestNothingIsApplied",
	},
	{
		name: "an upload undoes a later removal",
		file: "fsm/upload.go", old: "st.addTombstone(t.removed, u.key)", new: "",
		test: "./fsm -run TestUploadsCount",
	},
	{
		name: "an older upload overwrites a newer one",
		file: "fsm/upload.go", old: "st.outdate(title, up.number)", new: "",
		test: "./fsm -run TestUploadsCount",
	},
	{
		name: "a webhook goes on when an upload's replacement is copied again",
		file: "pgsink/internal/writer/setback.go", old: "j.Entry <= w.Cursor.lostUntil", new: "j.Entry == 0",
		test: "./systemtest -run TestAReceiverForgets",
	},
	{
		name: "a damaged entry is read as if it were whole",
		file: "raftgroup/internal/logstore/checksum.go", old: "if !bytes.Equal(l.Extensions, checksum(l)) {", new: "if !bytes.Equal(l.Extensions, l.Extensions) {",
		test: "./raftgroup -run TestDamageTo",
	},
	{
		name: "a vote is forgotten at a restart",
		file: "raftgroup/internal/logstore/stable_store.go", old: "values[string(key)] = bytes.Clone(value)",
		new:  "values[string(key)] = bytes.Clone(value); if string(key) == \"LastVoteCand\" { s.values = values; return nil }",
		test: "./raftgroup/internal/logstore -run TestVoteOutlives",
	},
	{
		name: "a database that is half loaded is written",
		file: "pg/pglayout/guard.go", old: "WHERE since <=", new: "WHERE false AND since <=",
		test: "./pgsink -run TestAnErasureWaits",
	},
	{
		name: "a database that is set back stamps events by its own clock",
		file: "pgsink/internal/writer/events.go", old: "t.pending, t.w.node.Feed.Facts().Stamp", new: "t.pending, 0",
		test: "./systemtest -run TestAReceiverSkipsNothing",
	},
	{
		name: "a database from before a resync has no gap",
		file: "pgsink/recover.go", old: "Resynced >= index", new: "Resynced <= index",
		test: "./systemtest -run TestADatabaseFromBeforeAResync",
	},
	{
		name: "a renewal counts twice",
		file: "fsm/segment.go", old: "st.count(s, p.Key, p.Bucket, -1)", new: "st.count(s, p.Key, p.Bucket, 0)",
		test: "./fsm",
	},
	{
		name: "a shorter expiry wins",
		file: "fsm/apply.go", old: "case counted && bucket <= stored:", new: "case counted && bucket == stored:",
		test: "./fsm",
	},
	{
		name: "a repeat within a step is dropped although its membership was never copied",
		file: "fsm/rounded.go", old: "if st.settings.OutboxBytesMax > 0 {", new: "if st.settings.Revision > 0 {",
		test: "./fsm -run TestRoundedPut",
	},
	{
		name: "a batch that is sent again is applied again",
		file: "fsm/origin.go", old: "b.Epoch == o.epoch && b.Sequence > o.sequence:", new: "b.Epoch == o.epoch && b.Sequence >= o.sequence:",
		test: "./fsm",
	},
	{
		name: "a node is ready before it has caught up",
		file: "node/internal/replica/progress.go", old: "&& r.Age() <= BehindMax {", new: "{",
		test: "./node -run TestAReplicaServesOnly",
	},
	{
		name: "a leader that was deposed answers linearizable reads",
		file: "node/internal/replica/readindex.go", old: "if err := r.ConfirmTerm(ctx, term, asker); err != nil {", new: "if err := ctx.Err(); err != nil {",
		test: "./systemtest -run TestALeaderAlone",
	},
	{
		name: "an empty replica votes before the others can do without it",
		file: "node/internal/groups/heal.go", old: "err := g.demote(ctx, d.Group)", new: "err := ctx.Err()",
		test: "./node -run TestDamagedReplicasHeal",
	},
	{
		name: "PostgreSQL's cursor stays where it is",
		file: "pgsink/internal/writer/cursor.go", old: "int64(from.At), int64(to.At)", new: "int64(from.At), int64(from.At)",
		test: "./pgsink",
	},
	{
		name: "a renewal is folded into a put from before the user's erasure",
		file: "pgsink/internal/batch/slice.go", old: "at >= lastErase[key.ID]", new: "at >= 0",
		test: "./pgsink/internal/batch",
	},
	{
		name: "a row is renewed ahead of an earlier flush that deletes it",
		file: "pgsink/internal/writer/renew.go", old: " && !f.late[r.puts.Key(i)]", new: "",
		test: "./pgsink -run TestRenewingAList",
	},
	{
		name: "a row is renewed ahead of the flush that deletes it and puts it again",
		file: "pgsink/internal/writer/renew.go", old: "removed[id] = true", new: "removed[id] = false",
		test: "./pgsink -run TestModel",
	},
	{
		name: "a standby that lacks renewals passes the fence",
		file: "pgsink/internal/writer/cursor.go", old: "updated_at = $5", new: "updated_at <= $5",
		test: "./pgsink/internal/writer",
	},
	{
		name: "after a split, the child copies before its parent",
		file: "pgsink/ancestors.go", old: "if theirs.Through >= index &&", new: "if theirs.Through >= index*0 &&",
		test: "./systemtest -run TestPostgresFollowsSplitsInOrder",
	},
	{
		name: "the feed has the new members of a large replacement leave",
		file: "pgsink/internal/jobs/worker.go", old: "Expiry: max(m.New, 0)", new: "Expiry: 0",
		test: "./pgsink -short",
	},
	{
		name: "a large replacement brings back a user whose erasure has overtaken it",
		file: "pgsink/internal/jobs/worker.go", old: "(id)) > w.job.Entry", new: "(id)) > w.job.Entry<<32",
		test: "./pgsink -short",
	},
	{
		name: "the feed reports expiries ahead of the outbox",
		file: "pg/feed/maintainer.go", old: "min(oldest, ", new: "min(oldest|1<<40, ",
		test: "./systemtest -run TestChangesAwaitARenewalInTheOutbox",
	},
	{
		name: "during a split, the child's users count twice",
		file: "node/internal/read/sum.go", old: "Children: 1<<c.Document.Birth.Shards - 1", new: "Children: 1<<len(c.Shards) - 1",
		test: "./node/internal/read -run TestASumHasEveryUserOnce",
	},
	{
		name: "after a split, the parent takes the child's writes",
		file: "fsm/apply.go", old: "&& u.record.Op.hasUser() {", new: "&& u.record.Op == OpErase {",
		test: "./fsm -run TestSplitShardsAddUp",
	},
	{
		name: "a stalled replica looks fresh",
		file: "node/internal/replica/progress.go", old: "p.ahead[0].index <= applied {", new: "p.ahead[0].index <= applied+1<<20 {",
		test: "./node -run TestAStalledReplica",
	},
	{
		name: "a stalled leader keeps leading",
		file: "node/internal/replica/stall.go", old: "fitness.Unable, groups.AnyVoter)", new: "fitness.Fit, groups.AnyVoter)",
		test: "./node -run TestAStalledLeader",
	},
	{
		name: "a replica goes although its successor is dead",
		file: "node/internal/reconcile/next.go", old: " || !v.SuccessorsFollow(want)", new: "",
		test: "./node -run TestAReplicaStaysUntil",
	},
	{
		name: "a replaced voter stays until the next step",
		file: "node/internal/reconcile/reconciler.go", old: "r.removeReplaced(ctx, view, want)", new: "",
		test: "./node/internal/reconcile -run TestShardOutlives",
	},
	{
		name: "shards wait for the cluster group",
		file: "node/internal/document/keeper.go", old: "s := k.Newest();", new: "s := k.Applied();",
		test: "./node -run TestShardsOpenWithout",
	},
	{
		name: "the document does not spread",
		file: "node/internal/peers/exchange.go", old: "mine.Document = document", new: "",
		test: "./node -run TestTheDocumentSpreads",
	},
	{
		name: "a half replaced segment is counted",
		file: "node/internal/read/sum.go", old: "max(one, other), operands)", new: "max(one, other), nil)",
		test: "./node -run TestAStuckReplacement",
	},
	{
		name: "a purge leaves the entries in the log",
		file: "raftgroup/purge.go", old: "g.log.DeleteRange(first, end)", new: "g.log.DeleteRange(first, end-1)",
		test: "./raftgroup -run TestGroupGoesOnWithEmptyLogs",
	},
	{
		name: "a member list shows half of a replacement",
		file: "node/internal/read/members.go", old: "case b.Changes, ", new: "case b.Changes && b.Off, b.Off && ",
		test: "./node -run TestMembersShowNoHalfOfAReplacement",
	},
	{
		name: "a member list takes PostgreSQL at its word",
		file: "pg/memberlists/check.go", old: "case !byMemory:", new: "case false:",
		test: "./systemtest -run TestListsOfADamagedTable",
	},
	{
		name: "saving an audience overwrites another editor's change",
		file: "node/internal/audiences/change.go", old: "d.Name).Revision != was {", new: "d.Name).Revision < was {",
		test: "./node -run TestEditorsOfAnAudienceLoseNoChange",
	},
	{
		name: "a webhook skips a batch that its receiver has refused",
		file: "pg/webhook/sender.go", old: "err = s.sendChanges(ctx, page)", new: "_ = s.sendChanges(ctx, page)",
		test: "./pg/webhook",
	},
	{
		name: "a silent owner loses its database",
		file: "pg/seat/verdict.go", old: "return foreign", new: "if s.isOwnerSilent() { return rebooted }; return foreign",
		test: "./systemtest -run TestOnlyTheOwnerChangesItsDatabase",
	},
	{
		name: "a node that resumes takes late writes",
		file: "node/presence.go", old: "if !n.clock.Presence.Vouches(sent, now) {", new: "if sent.After(now) {",
		test: "./systemtest -run TestChaos$", chaos: "late",
	},
	{
		name: "a leader takes late writes that were held on their way",
		file: "node/internal/peers/timed.go", old: "return kind == KindForward || kind == KindReplace", new: "return kind == KindReplace",
		test: "./node -run TestALeaderRefusesABatchThatWasHeld",
	},
}

// TestPlantedBugs plants each bug in a copy of the source, and wants the test that is named there
// to fail, and to pass without the bug. That takes HEADCOUNT_SYSTEMTEST_PLANTED=1,
// or a part of a bug's name. Without, it only makes sure that all of them still apply.
func TestPlantedBugs(t *testing.T) {
	wanted := os.Getenv("HEADCOUNT_SYSTEMTEST_PLANTED")
	for _, bug := range plantedBugs {
		source, err := os.ReadFile(filepath.Join("..", bug.file))
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(source), bug.old); n != 1 {
			t.Errorf("%s: %s has %q %d times, want once: plant the bug anew", bug.name, bug.file, bug.old, n)
			continue
		}
		if wanted == "1" || wanted != "" && strings.Contains(bug.name, wanted) {
			t.Run(bug.name, func(t *testing.T) { bug.wantCaught(t, string(source)) })
		}
	}
}

var failedTest = regexp.MustCompile(`(?m)^--- FAIL: (\w+)`)

func (b plantedBug) wantCaught(t *testing.T, source string) {
	dir := t.TempDir()
	postgres.OpenTo(t, filepath.Dir(dir)) // for PostgreSQL
	copying := exec.Command("sh", "-c", `git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -t "$0"`, dir)
	copying.Dir = ".."
	if said, err := copying.CombinedOutput(); err != nil {
		t.Fatalf("copying the source: %v: %s", err, said)
	}
	harness.WriteText(t, strings.Replace(source, b.old, b.new, 1), filepath.Join(dir, b.file))
	chaosFor := 9 * time.Minute
	run := func(flags ...string) ([]byte, error) {
		// The timeout leaves room for the last round of chaos, and its checks.
		args := slices.Concat([]string{"test", "-count=1", "-failfast", "-vet=off", "-timeout=20m"}, strings.Fields(b.test), flags)
		command := exec.CommandContext(t.Context(), "go", args...)
		command.Dir = dir
		command.WaitDelay = 10 * time.Second
		command.Env = append(harness.EnvironWithoutSettings(), "GOFLAGS=-trimpath -buildvcs=false -pgo=off", // so that one copy finds in the cache what another has built
			"HEADCOUNT_SYSTEMTEST_CHAOS="+chaosFor.String(), "HEADCOUNT_SYSTEMTEST_CHAOS_KINDS="+b.chaos)
		return command.CombinedOutput()
	}
	began := time.Now()
	said, err := run()
	took := time.Since(began).Round(time.Second)
	failed := failedTest.FindSubmatch(said) // none if the bug does not compile
	if err == nil || failed == nil {
		t.Errorf("not caught by go test %s within %v: %v\n%s", b.test, took, err, harness.LastLines(said, 30))
		return
	}

	// The control: a test that also fails without the bug, for example in its set-up, or is skipped, has caught nothing.
	harness.WriteText(t, source, filepath.Join(dir, b.file))
	name := string(failed[1])
	chaosFor = min(chaosFor, took)
	if control, err := run("-v", "-run", "^"+name+"$"); err != nil || !bytes.Contains(control, []byte("\n--- PASS: "+name+" ")) {
		t.Fatalf("%s does not pass without the bug either: %v\n%s", name, err, harness.LastLines(control, 30))
	}
	why, _, _ := bytes.Cut(said, []byte("the end of ")) // a node's log
	t.Logf("caught by go test %s after %v:\n%s", b.test, took, harness.LastLines(why, 5))
}
