// Package systemtest runs Headcount as its users do: real processes built from
// this tree, real files, real sockets, a real PostgreSQL, and real faults
// (SIGKILL, SIGSTOP, a database that goes away, a wiped disk).
//
// It knows the command, the HTTP API and the failpoints. There is nothing to import:
// all of it is test code.
//
// # How a test decides
//
// A load of mixed writes runs over all nodes. Each writer owns its users, sends
// one write at a time, and repeats it on the next node until it is acknowledged,
// so at the end the plain map of acknowledged writes (the model) is the truth.
// Then, on every node: the counts equal the model's, sampled users have the
// model's memberships, replicas at equal index have equal digests, and the table
// in PostgreSQL equals the model row for row.
//
// One rule keeps the model exact. A write without a reply may take effect at any
// later time (a stopped node finds it in its socket when it goes on). Writes that
// only ever lengthen an expiry do not mind; deletes do. So a user with a write of
// unknown outcome is never deleted from, and a user with a delete of unknown
// outcome is never written again.
//
// TestChaos also has clients that write and read the same users at the same time, each
// operation once. Their histories must be linearizable; an operation of unknown outcome may
// take effect at any time after its call, or never.
//
// TestMatrix and TestChaos also check progress while a fault lasts: see docs/TESTING.md.
//
// # Quick and long tests
//
// With -short (make test), only the tests in quickTests run, with shorter loads. They need
// PostgreSQL and nothing else. Without it (make test-all), all tests run. A test that lacks a
// program, namespaces or loop devices is skipped, unless CI is set. A new test is a long one
// until it is added to that list.
//
// # Tests side by side
//
// Each test has its own cluster, ports and database. A test runs alone unless it calls
// parallelLight (it mostly waits) or parallelHeavy (it keeps up to a processor busy), of which
// two each run at once. Those that run alone come first: they need both processors, have tight
// time limits, or allow no request to fail. With -parallel 1, all run one after the other.
//
// # Settings
//
//	HEADCOUNT_SYSTEMTEST_WRITES  writes in each load with a fault (50000; with -short 20000)
//	HEADCOUNT_SYSTEMTEST_FAULTS  faults on the way to PostgreSQL (21); half an hour for 200
//	HEADCOUNT_SYSTEMTEST_OUTAGE  how long PostgreSQL is away under 20,000 writes/s; without it 15s under fewer
//	HEADCOUNT_SYSTEMTEST_CHAOS   how long TestChaos makes faults; without it, one of each kind
//	HEADCOUNT_SYSTEMTEST_CHAOS_SEED, _KINDS  which faults (1), and of which kinds, such as cut,power (all)
//	HEADCOUNT_SYSTEMTEST_MATRIX  a regular expression for cases of TestMatrix; without it, six by _CHAOS_SEED
//	HEADCOUNT_SYSTEMTEST_CLUSTERS how many of them run side by side (3)
//	HEADCOUNT_SYSTEMTEST_FILES   1: TestFiles runs all cases, and not eight by _CHAOS_SEED
//	HEADCOUNT_SYSTEMTEST_DAMAGES damages to files in TestRandomDamage (4); an hour for 500
//	HEADCOUNT_SYSTEMTEST_MEMBERS members of the segment that TestWholeLists empties (60000)
//	HEADCOUNT_SYSTEMTEST_LINKS   how many of the ten links are cut in turn behind HAProxy (2)
//	HEADCOUNT_SYSTEMTEST_NODES   to which TestGrowAndShrink grows (5)
//	HEADCOUNT_SYSTEMTEST_ROUNDS  of TestSplitsMovesAndKills (3), which takes _CHAOS_SEED too
//	HEADCOUNT_SYSTEMTEST_PLANTED 1, or a part of a bug's name: TestPlantedBugs plants it
//	HEADCOUNT_RACE               1: build the command with the race detector
//	CI                           if set, a test that lacks namespaces or programs fails
//
// # Logs
//
// What a node logged is printed (its last lines) when its test fails, and kept whole with
// go test -artifacts. A node that logs a panic or a data race fails its test.
package systemtest
