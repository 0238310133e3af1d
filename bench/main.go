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

  load       measures a cluster beside a handler that does nothing, or two builds by turns
  check      writes to a cluster, and compares what it has with what it acknowledged
  compare    measures Headcount beside Redis, PostgreSQL and etcd
  failover   kills, pauses and stops the leaders of a cluster of its own
  audiences  fills a cluster with 100 million memberships, and measures memory, audiences and writes
  lookups    measures lookups and erasures of users among few and many segments
  import     imports 10 million rows from CSV and from Parquet, and kills and resumes an import
  grow       fills a cluster with 100 million memberships, measures its upkeep, adds nodes, and checks it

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
	case "import":
		c = &importCommand{}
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
