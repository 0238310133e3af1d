// Command bench measures the load that a cluster can take, and compares it with the limits of this machine.
//
//	go run ./bench load                 writes to a cluster, by turns with a handler that does nothing
//	go run ./bench load --headcount OLD --against NEW --runs 5
//	go run ./bench load --against-set cluster.shards=16 --idle 10s
//	go run ./bench load --senders 4,16,320 --bulk 20000 --beside 100
//	go run ./bench load --secure tls    what tokens and TLS cost
//	go run ./bench load --against-order what order_by costs
//	go run ./bench check                writes, and compares what is there with what was acknowledged
//	go run ./bench compare              the same job, with Redis, PostgreSQL and etcd
//	go run ./bench compare --workload day --scale 0.3 --against OLD --runs 3 --duration 20s
//	go run ./bench compare --workload day --scale 0.1 --only headcount,watching --bulk-only --expiries 1000000
//	go run ./bench compare --workload views --scale 0.1 --runs 5 --duration 6s
//	go run ./bench compare --workload night --held 5000000 --against OLD
//	go run ./bench failover --times 20  kills, pauses and stops leaders
//	go run ./bench audiences --population wide --against OLD
//	go run ./bench audiences --only members --nodes 6 --set cluster.shards=6 --against OLD
//	go run ./bench lookups --against OLD
//	go run ./bench consistency
//	go run ./bench clients --against OLD_CHECKOUT
//	go run ./bench scale --clusters 3:1,12:4,12:16
//	go run ./bench versus               each command beside plain SQL, and each read beside Redis
//	go run ./bench versus --against OLD
//	go run ./bench grow --postgres auto
//	go run ./bench grow --only snapshots,heal,joins --to 4 --logs DIR
//	go run ./bench grow --only spread
//	go run ./bench grow --only redis
//
// It is a client of the HTTP API. load and check drive the cluster at --url, or start one, as the
// others do: three `headcount serve` processes with the defaults of cluster.yml, see package local.
//
// This package has the commands, and the stores that they fill. Below internal, drive sends load and counts
// the replies, peers has Redis, PostgreSQL, etcd and the handler that does nothing, audit is the comparison of check,
// versus is the command of that name, and report writes the figures.
//
// # How the load is made
//
// Each connection has one request under way. In a closed loop it sends the next after the reply.
// With --rate, an open loop, requests are due at fixed instants; see [drive.Pace]. Users are drawn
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
// All other writes are for new users, or renewals, so that it can check every count at the end.
// Beside the fill, it times 100 single writes, local counts and /readyz a second each. After each
// part, it states the most that each node has had resident so far (VmHWM).
//
// # Snapshots
//
// The parts snapshots and heal of grow see the first shard from outside, so they measure any release: a node is
// writing a snapshot while it has a directory for one that ends in .tmp. Bulk renewals make snapshots due.
//
//	a snapshot             the load ends when it begins; the processor time is that of its node's process
//	restart just after     kill -9 of that node; the page cache stays as it is, also for cat
//	single renewals        while any node writes a snapshot, and while none does; each for at most
//	                       three times --runs times --duration
//	restart just before    kill -9 of the same node as it begins a later snapshot
//	a paused replica       SIGSTOP of a follower until the others have cut their logs; timed from SIGCONT
//	a replica heals        kill -9 of that follower, which loses the shard's directory
//
// The other nodes are idle during a restart. The time until a node is ready has a resolution of 10 ms, and that until
// full strength one of 50 ms, but rests on reports that may be half a second old. No wait of these parts is over 30 minutes.
//
// The part redis fills a server with the same population, scaled down to 5 million memberships if it has more, as a
// sorted set for each segment. It times SAVE, and a restart until the first acknowledged write.
//
// # The workload "day"
//
// compare --workload day measures the rate that can be sustained with the copy to PostgreSQL on. The
// population wide is held, with expiries 12 to 13 days ahead. It is written to as [population.Day] says,
// with the default lifetime: first in bulk, then singly. These take turns:
//
//	headcount, against   a cluster each, with a PostgreSQL of its own whose schema its program has made
//	postgresql           upserts into a table that has no index but its primary key
//	redis+postgresql     ZADD to a Redis that keeps nothing on disk, then the same upsert into the same table
//	watching             if --only names it: like headcount, with a tenth of the memberships in watched segments
//
// Writes to a cluster wait while its outbox has more than [backlogMax] rows, and its turn ends when the
// outbox is empty. The rate is the writes divided by that whole time. Latencies leave out the wait. The
// processor time is that of the nodes, or of Redis, and PostgreSQL together. Rows, heap-only (HOT)
// updates and WAL are from PostgreSQL's own counters.
//
// The clusters also get renewals alone, and new users alone, in bulk.
// With --repeats 10, they then get each draw ten times, 200,000 writes apart. Before that,
// headcount and watching are restarted with --repeats-set, such as write.expiry_step=1d.
//
// A cluster is filled with the copy off, and restarted with it on. A table is loaded by COPY without its
// indexes, and renewed once: UPDATEs move every expiry by a day, 64 MB of the table at a time, in ten
// transactions that each take a random tenth of those rows. Then it is vacuumed, and its indexes are
// built. So its pages are as renewals leave them, but its indexes have no bloat yet.
//
// At the end, every count of every node and of Redis must be exact, `headcount verify` must end equal,
// and each table must have as many rows, and as many renewed ones, as were written.
//
// # The workload "views"
//
// compare --workload views is the job of a tagging service, on the stores of "day". Sessions of about ten page views write
// three segments on each view, as [population.Views] says, with an explicit expiry 14 days after the view. Those times come
// from the workload and not from the clock, so they are the same for a fast system and a slow one. These take turns:
//
//	headcount            a cluster with the copy on, write.expiry_step 1h and write.expiry_step_applies_to all
//	headcount-default    the same cluster without a step
//	headcount-writer     the same cluster with the step, and one [client.Writer] in place of single requests
//	postgresql           the upsert of "day", which updates no row that lasts long enough
//	postgresql-looking   an upsert that looks for such a row first, and so does not lock it either
//	postgresql-exact     the first upsert with exact expiries, which is the job of headcount-default
//	against              with --against: that program's cluster with the step, and as against-default without
//	redis+fsync          ZADD GT to one Redis that syncs every write, and no database
//
// The other peers get expiries that are rounded as the cluster rounds them. Turns end, and the results are checked, as in "day".
// At last, 200 users a second are looked up beside the writes of headcount.
//
// # The workload "night"
//
// compare --workload night imports a list of --held members into a cluster with the copy on, while 1,000 single writes a
// second go to other segments, of which ten are watched. Each step lasts until PostgreSQL has it. Meanwhile an event, an
// erasure and a linearizable list of another segment are timed again and again. `headcount verify` must end equal. The steps:
//
//	import, renewal, emptying   of one list: a plain import, the same with a later expiry, and its end
//	new                         import --replace of another list, which the next steps need
//	same, later                 2% of its members are exchanged; the others keep their expiry, or get a later one
//	watch, watched              the list is watched, and same is repeated; the feed must have exactly the difference
//	small                       import --replace of as many members in lists of 2,500
//
// During new, same, later and watched, the list itself gets 100 writes a second, which add strangers and remove members in
// turns. Those that the replacement has undone are counted. The run fails if --headcount has undone one that was sent after
// the import's draft showed in the counts.
//
// # The feed of changes
//
// The segments of watching are s10, s11 and so on. The turns begin when their present members have timers. No timer
// is due during a turn, and nobody reads the feed. Afterwards it must have as many entries as these segments got new users.
//
// With --expiries, so many new users then enter these segments, and expire from the start of a bucket on. One reader
// of GET /changes must get each user's entry and then the expiry, once each. Its times include the wait for the end
// of the bucket, 59 seconds by default. At last the watches are ended, and the removal of their timers is timed.
//
// # The clients
//
// clients runs the programs in bench/clients, each turn in a new process that first does half a turn to warm up. It takes the
// processor time of that process, with all its threads. The jobs:
//
//	lookup     one lookup after the other, of a user in 1, 5 or 50 segments
//	hgetall    the same with redis-py or node-redis, of a hash with as many fields; NODE_PATH may name another node-redis
//	writer     different additions to 50 segments, given to a writer as fast as it takes them, until it is closed
//	repeats    the same with each addition ten times in a row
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

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
)

// Exit statuses.
const (
	exitGood   = 0
	exitFailed = 1
	exitUsage  = 2
)

const usage = `usage: bench COMMAND [flags]

  load         measures a cluster beside a handler that does nothing, or two builds by turns
  check        writes to a cluster, and compares what it has with what it acknowledged
  compare      measures Headcount beside Redis, PostgreSQL and etcd
  failover     kills, pauses, stops and slows the leaders of a cluster of its own
  audiences    fills a cluster with 100 million memberships, and measures memory, audiences and writes
  lookups      measures lookups and erasures of users among few and many segments
  consistency  measures what linearizable lookups cost beside local ones
  clients      measures the processor time of the Python, Node.js and Go clients, beside those of Redis
  scale        calculates what more nodes gain, from the processor time of the busiest
  versus       times each command beside plain SQL, and each read beside Redis
  grow         fills a cluster with 100 million memberships, measures its upkeep, adds nodes, and checks it

"bench COMMAND --help" lists a command's flags.
`

// command is one of the commands with its options.
type command interface {
	define(flags *flag.FlagSet)
	validate() error
	starts() *local.Options // the nodes that it starts; nil: none
	run(ctx context.Context, errs io.Writer) (report.Report, error)
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal ends the run in order, the second at once.
	context.AfterFunc(ctx, stop)
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run is the program, from its arguments to its exit status.
func run(ctx context.Context, args []string, out, errs io.Writer) int {
	if len(args) == 0 {
		fmt.Fprint(errs, usage)
		return exitUsage
	}
	var c command
	switch args[0] {
	case "help", "-h", "-help", "--help":
		fmt.Fprint(out, usage)
		return exitGood
	case "load":
		c = &loadCommand{}
	case "check":
		c = &checkCommand{}
	case "compare":
		c = &compareCommand{}
	case "failover":
		c = &failoverCommand{}
	case "audiences":
		c = &audiencesCommand{}
	case "lookups":
		c = &lookupsCommand{}
	case "consistency":
		c = &consistencyCommand{}
	case "clients":
		c = &clientsCommand{}
	case "scale":
		c = &scaleCommand{}
	case "versus":
		c = &versusCommand{}
	case "grow":
		c = &growCommand{}
	case peers.EmptyCommand:
		if err := peers.ServeEmpty(ctx, args[1:]); err != nil {
			fmt.Fprintln(errs, "bench:", err)
			return exitFailed
		}
		return exitGood
	default:
		fmt.Fprintf(errs, "bench: there is no command %q\n%s", args[0], usage)
		return exitUsage
	}
	flags := flag.NewFlagSet("bench "+args[0], flag.ContinueOnError)
	flags.SetOutput(errs)
	jsonPath := flags.String("json", "", "write the figures to this `file` too")
	c.define(flags)
	if err := parse(flags, args[1:], c); errors.Is(err, flag.ErrHelp) {
		return exitGood
	} else if err != nil {
		fmt.Fprintln(errs, "bench:", err)
		return exitUsage
	}
	found, err := measure(ctx, c, errs)
	if err == nil {
		found.Print(out)
		err = report.WriteJSON(*jsonPath, found)
	}
	if err == nil && found.Failure() != "" {
		err = fmt.Errorf("%s: see above", found.Failure())
	}
	if err != nil {
		fmt.Fprintln(errs, "bench:", err)
		return exitFailed
	}
	return exitGood
}

// measure runs the command, with a directory and a program for the nodes that it starts.
func measure(ctx context.Context, c command, errs io.Writer) (_ report.Report, err error) {
	if nodes := c.starts(); nodes != nil {
		remove, err := nodes.Prepare(ctx)
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, remove()) }()
	}
	return c.run(ctx, errs)
}

// parse reads the arguments, all of which must be flags.
func parse(flags *flag.FlagSet, args []string, c command) error {
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is no flag", flags.Arg(0))
	}
	return c.validate()
}
