//go:build linux

// Package harness runs the headcount command for the system tests: as nodes of a cluster, as a tool, and behind
// proxies. Whatever it starts ends with the test, and a node that logs a panic or a data race fails the test.
//
// [Run] must be called from TestMain, with systemtest as the working directory: the source tree is found at "..".
//
//   - Take a turn: [ParallelLight], [ParallelHeavy].
//   - Start nodes: [StartCluster], [StartOneNode], or [NewCluster] and [Cluster.Start]; [StartDev]; [StartNginx],
//     [StartHAProxy].
//   - Run other builds: [ReleasedProgram], [BuildWithClock], [BuildWithFailpoints], [CommandOf].
//   - Keep data directories in a file: [Pack], [Unpack].
//   - Ask: [Command], [Send], [WantReply], [GetCluster], [GetCount], [GetMemberships], [FindingsOf].
//   - Cause faults: [Cluster.Kill], [Cluster.Pause], [SetClock], [Trap], [StartWired] and [WiredCluster.CutLink],
//     [InNamespaces].
//   - Make a node slow: [Cluster.SlowSyncs], [Cluster.Starve], [WiredCluster.DelayLinks].
//   - Wait for evidence: [Eventually], [Cluster.WaitReady], [WaitPlaced], [Cluster.AwaitFinding], [WaitLogged],
//     [WaitSaying].
//   - Listen to the peer ports: [Wiretap].
package harness
