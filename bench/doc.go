// Command bench measures what a cluster takes, beside what this machine could give.
//
//	go run ./bench load                 writes to a cluster, by turns with a handler that does nothing
//	go run ./bench load --headcount OLD --against NEW --runs 5
//	go run ./bench load --against-set cluster.shards=16 --idle 10s
//	go run ./bench check                writes, and compares what is there with what was acknowledged
//	go run ./bench compare              the same job, with Redis, PostgreSQL and etcd
//	go run ./bench failover --times 20  kills, pauses and stops leaders
//	go run ./bench audiences --population wide --against OLD
//	go run ./bench lookups --against OLD
//	go run ./bench import
//	go run ./bench grow --postgres auto
//
// It is a client of the HTTP API. load and check drive the cluster at --url, or start one, as the
// others do: three `headcount serve` processes with the defaults of cluster.yml, see package local.
//
// # How the load is made
//
// Each connection has one request under way. In a closed loop it sends the next after the reply.
// With --rate, an open loop, requests are due at fixed instants; see [pace]. Users are drawn
// uniformly, segments by Zipf's law, expiries uniformly within 14 days. The generator shares the
// processors with what it measures.
//
// # How the figures are made comparable
//
// Writes per second say as much about the machine as about the cluster. So the same run drives a
// handler that does nothing, in as many processes as there are nodes, and the two take turns of two
// seconds: what travels between machines is the ratio. Two builds are best compared by the processor
// time that a write takes on all nodes together. It too depends on what else the machine does, since
// a busy one makes smaller batches: repeat a comparison until the runs agree.
//
// # Populations
//
// audiences and lookups fill their clusters with a population of package population, and compare
// every answer that they time with the one computed from it. What they compare runs side by side
// and takes turns, and each turn ends when the processes have come to rest. They report every turn
// on the standard error output as it ends, and go on after a request has failed.
//
// grow fills one cluster in the same way, and takes it through a tick, restarts, a restore and joins.
// All other writes are for new users, so that it can check every count at the end.
//
// # Failures
//
//	503 with a problem document     counted; the connection pauses for Retry-After
//	504 with a problem document     counted
//	any other status, a cut, a      counted, and the exit status is 1
//	timeout, a rejected record,
//	a wrong answer
//	not one write acknowledged      the exit status is 1
//	wrong arguments                 the exit status is 2, nothing is sent
//
// # Bounds
//
// A request that has no reply within 15 seconds is a timeout. Latencies are kept to within 1 %. A
// reply has at most 1 MiB. A check writes at most 20 million records.
package main
