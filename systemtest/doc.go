// Package systemtest runs Headcount as its users do: real processes built from
// this tree, real files, real sockets, a real PostgreSQL, and real faults
// (SIGKILL, SIGSTOP, a database that goes away, a wiped disk).
//
// It knows the command, the HTTP API and the failpoints. This directory has the
// scenarios, and nothing to import. Most have the shape of TestLeaderKilled: start a
// cluster, start a load, cause a fault, and compare the cluster with the writes that it
// has acknowledged.
//
// # What a scenario can do
//
// Each package in internal lists its means: go doc ./systemtest/internal/harness.
//
//	harness   builds the command; nodes, clusters, commands, requests, proxies, clocks, failpoints; waiting
//	workload  loads, the model of acknowledged writes, and the checks: equality, linearizability, progress
//	follow    readers of the feed of changes that fail, and the members that they rebuild
//	postgres  databases on a shared server, and servers of a test's own
//	netns     hosts in network namespaces, with links that are cut, lossy or slow
//	disk      file systems that lose power or fill up; damage to files
//	browser   the console in Chromium
//	kubelet   the manifests in deploy, run as processes
//
// # Where the scenarios are
//
// By the names of their files, without _test.go:
//
//	first steps    dev, install, elsewhere
//	the API        badrequests, inputs, clusterreply, lists, audience, changes, ahead, consistency, mirror, order, permanent, saved*
//	erasing        erase, quarantine
//	time           tick, clocks
//	commands       import*, migrating, sync, upload*, night*, wording, halfreplaced, export, verify_token, operate, frozen, copystatus
//	the console    console*
//	processes      faults, failover, elections, signals, gossip
//	networks       cutlink, balanced, proxies
//	disks          damage, disklow, diskfull, powerloss, snapshot*, files*, copied_directory, clustersetback, purge, setaside
//	overload       overload
//	slow nodes     limping*
//	growth         membership, growth, spread, splitlimits
//	PostgreSQL     outage, outboxfull, postgresfaults, hostile, step, resync, wrongtable*, copylife, copycheck*, webhook*
//	operations     recovery, security, findings*, metrics, prometheus, kubernetes, s3
//	releases       upgrade*, rollout; fixture* and releases (what each release has stored, in testdata/releases)
//	all at once    matrix* (each fault at each step), chaos* (random faults): see below
//	privacy        defaults* (no answer has somebody who has opted out or was erased)
//	the tests      schedule and guarantees (what .ci/run runs), planted (bugs that they must catch), chaosharness (the faults are real)
//
// # Faults in combination
//
// TestMatrix holds an operation at a step that package failpoint names, and causes a fault there. A case is called
// operation-step-fault-role, where the role is that in the Raft group which takes the step. It fails if the step is never
// reached, or if a process ends by itself. To add a step, declare it in internal/failpoint/step.go, call failpoint.Reach
// after it, and list it in matrixOperations.
//
// TestNight does the same to an import --replace, with recoveries of the nodes and of PostgreSQL among its faults. Memory,
// PostgreSQL and the member list must have the old list or the new one, with the later writes that either side has kept,
// and no draft may remain. A fault that ends in -late takes its backup at the step, and returns to it after the replacement.
//
// TestLifeOfTheDatabase crosses the faults of PostgreSQL with the states of the cluster. Member lists, the feed and a
// webhook must be right, be refused, or tell their reader to start anew.
//
// TestFiles finds its cases by walking a data directory, so it covers any file that is added.
//
// TestChaos causes random faults, some at once. After each round the replicas must converge, the histories of concurrent
// clients must be linearizable, and the findings must end. Two readers of the feed that fail at random must rebuild
// exactly the members. Neither lists the members to catch up, because that would hide lost events.
//
// During chaos, life and night, one client erases, removes and opts out users, and no member list may have one of them.
//
// The matrix and chaos also check progress. A ready node always answers a count with 503, or with a number that was true
// within its Headcount-Age plus a second. Soon after a lasting fault begins, every healthy node is ready, and takes writes
// for each shard that has a majority. After the fault, the cluster returns to full strength, and equals the model.
//
// # Which tests run
//
// With -short (make test), only the tests in quickTests run, with shorter loads. They need
// PostgreSQL and nothing else, and no wait of theirs ends before two minutes. make test-gate runs those in
// gateTests, and .ci/run both lists. Otherwise (make test-all) all tests run. A test that lacks a program, namespaces or
// loop devices is skipped, unless CI is set.
//
// # Tests side by side
//
// Each test has its own cluster, ports and database. A test runs alone unless it calls
// harness.ParallelLight (it mostly waits) or harness.ParallelHeavy (it keeps up to a processor
// busy), which take one and two of seven places. Those that run alone come first: they need both
// processors, have tight time limits, or allow no request to fail. With -parallel 1, all run one
// after the other.
//
// # Settings
//
//	HEADCOUNT_SYSTEMTEST_WRITES  writes in each load with a fault (50000; with -short 8000)
//	HEADCOUNT_SYSTEMTEST_FAULTS  faults on the way to PostgreSQL (21); half an hour for 200
//	HEADCOUNT_SYSTEMTEST_OUTAGE  how long PostgreSQL is away under 20,000 writes/s; without it 15s under fewer
//	HEADCOUNT_SYSTEMTEST_CHAOS   how long TestChaos makes faults; without it, one of each kind
//	HEADCOUNT_SYSTEMTEST_CHAOS_SEED, _KINDS  which faults (1), and of which kinds, such as cut,power (all)
//	HEADCOUNT_SYSTEMTEST_MATRIX  a regular expression for cases of TestMatrix; without it, six by _CHAOS_SEED
//	HEADCOUNT_SYSTEMTEST_CLUSTERS how many of them run side by side (3)
//	HEADCOUNT_SYSTEMTEST_LIFE    a regular expression for cases of TestLifeOfTheDatabase; without it, three by _CHAOS_SEED
//	HEADCOUNT_SYSTEMTEST_NIGHT   the same for TestNight
//	HEADCOUNT_SYSTEMTEST_FILES   1: TestFiles runs all cases, and not eight by _CHAOS_SEED
//	HEADCOUNT_SYSTEMTEST_DAMAGES damages to files in TestRandomDamage (4); an hour for 500
//	HEADCOUNT_SYSTEMTEST_MEMBERS members of the segment that TestWholeLists empties (60000)
//	HEADCOUNT_SYSTEMTEST_LINKS   how many of the ten links are cut in turn behind HAProxy (2)
//	HEADCOUNT_SYSTEMTEST_NODES   to which TestGrowAndShrink grows (5)
//	HEADCOUNT_SYSTEMTEST_ROUNDS  of TestSplitsMovesAndKills (3), TestUploadsEqualAPlainMap (4), TestRandomChangesOfNodes (6) and TestListsOfADamagedTable (6), which take _CHAOS_SEED too, as TestSavedAudiencesEqualPlainSets does
//	HEADCOUNT_SYSTEMTEST_PLANTED 1, or a part of a bug's name: TestPlantedBugs plants it
//	HEADCOUNT_SYSTEMTEST_FIXTURE a release, such as 0.7.0: TestWriteFixture builds it, and writes its fixture
//	HEADCOUNT_SYSTEMTEST_GATE    1: run only gateTests
//	HEADCOUNT_RACE               1: build the command with the race detector
//	CI                           if set, a test that lacks namespaces or programs fails
//
// # Logs
//
// What a node logged is printed (its last lines) when its test fails, and kept whole with
// go test -artifacts. A node that logs a panic, a data race or a line with a key twice fails its test.
package systemtest
