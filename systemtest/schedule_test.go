package systemtest

import (
	"flag"
	"path"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
)

// quickTests are the tests that go test -short runs, chosen for what they cover in little time. They
// need PostgreSQL, but no other program, no namespaces and no root. All others, new ones too, run only
// without -short or when -run names them.
var quickTests = []func(*testing.T){
	// The first minute, and the API.
	TestReadmeExample,
	TestBadRequests,
	TestOrdinaryInputs,
	TestListsByCommands,
	TestImportOfPartFiles,
	TestReplaceWithLittleRoom,
	TestAudiencesOnEveryNode,
	TestExportedAudiencesEqualTheirCounts,
	TestTickEveryTwoSeconds,
	TestClientsOfASecuredNode,
	TestSettingsByCommandAndFile,
	TestTheClusterReplyIsAsDescribed,

	// Consistency.
	TestReadYourWrites,
	TestLinearizable,
	TestALeaderAloneAnswersNoLinearizableRead,
	TestOldReadsAreRecognised,

	// SIGKILL under load, to nodes and to PostgreSQL.
	TestLeaderKilled,
	TestWholeClusterKilled,
	TestSnapshotRestore,
	TestOutboxFull,

	// Joins, splits, moves, backups and recovery.
	TestJoinByFlag,
	TestPostgresFollowsSplitsInOrder,
	TestAChildCopiesWhileItsParentIsIdle,
	TestBackupAndRecoveryOfDividedData,
	TestRecoverFromOneSurvivor,
	TestResyncAfterARestore,

	// The checks themselves, and lists that must follow the source.
	TestHarnessModelIsTheTruthDespiteFaults,
	TestHarnessSeesALostWrite,
	TestEveryStepIsInTheMatrix,
	TestPlantedBugs,
}

// parseFlags parses the flags of go test, with this package's defaults for -parallel and -run.
func parseFlags() error {
	// The places below bound the tests that run at once, not the number of processors.
	if err := flag.Set("test.parallel", "1000"); err != nil {
		return err
	}
	flag.Parse()
	if !testing.Short() || flag.Lookup("test.run").Value.String() != "" {
		return nil
	}
	var names []string
	for _, test := range quickTests {
		qualified := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		names = append(names, strings.TrimPrefix(path.Ext(qualified), "."))
	}
	return flag.Set("test.run", "^("+strings.Join(names, "|")+")$")
}

// places bounds how many tests of one kind run at once.
type places chan struct{}

// With all places taken, two processors must still have time to spare: a node that is starved for half
// a second loses its leadership, which many tests do not expect.
var (
	lightPlaces = make(places, 2)
	heavyPlaces = make(places, 2)
)

// parallelLight replaces t.Parallel in a test that mostly waits: it writes a few hundred records a
// second at most.
func parallelLight(t *testing.T) {
	t.Helper()
	t.Parallel()
	lightPlaces.take(t)
	logRunTime(t)
}

// parallelHeavy replaces t.Parallel in a test that keeps up to one processor busy.
func parallelHeavy(t *testing.T) {
	t.Helper()
	t.Parallel()
	heavyPlaces.take(t)
	logRunTime(t)
}

// parallelLongest is parallelHeavy for the longest test, and for no other. It takes its place before
// the rest compete for one, so the run does not end with this test alone.
func parallelLongest(t *testing.T) {
	heavyPlaces.take(t)
	t.Parallel()
}

// take waits for a place, and keeps it until the test's processes have ended.
func (p places) take(t *testing.T) {
	p <- struct{}{}
	t.Cleanup(func() { <-p })
}

// logRunTime logs how long a test takes from now on. The time that go test prints includes the wait
// for a place.
func logRunTime(t *testing.T) {
	t.Helper()
	began := time.Now()
	t.Cleanup(func() { t.Logf("ran for %.1fs", time.Since(began).Seconds()) })
}
