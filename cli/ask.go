package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/printable"
	"headcount/internal/record"
	"headcount/internal/timeparse"
	"headcount/tools/dial"
	"headcount/tools/display"
	"headcount/tools/resize"
)

// changeTimeout is for joining and leaving: a node with much to hand over takes a while.
const changeTimeout = time.Minute

// data is a reply that [ask] prints to [dataOut].
type data string

// ask returns a command that sends one request to the cluster and prints what do returns.
func ask(use, short string, o client.Options, do func(ctx context.Context, headcount *client.Client, args []string) (any, error)) *cobra.Command {
	var url string
	var as dial.Credentials
	c := &cobra.Command{
		Use: use, Short: short,
		RunE: func(c *cobra.Command, args []string) error {
			if o.Warned == nil {
				o.Warned = func(warning string) { warn(c, warning) }
			}
			headcount, err := as.Dial(url, o)
			if err != nil {
				return wrongUsage("%v", err)
			}
			defer headcount.Close()
			reply, err := do(c.Context(), headcount, args)
			if err != nil || reply == nil {
				return err
			}
			out := c.OutOrStdout()
			if _, ok := reply.(data); ok {
				out = dataOut(c)
			}
			_, err = fmt.Fprintln(out, reply)
			return err
		},
	}
	urlFlag(c, &url, &as)
	return c
}

func warn(c *cobra.Command, warning string) { c.PrintErrln("warning:", printable.Line(warning)) }

// aligned returns rows with tabs between their cells as a table.
func aligned(rows []string) string {
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprint(printable.NewWriter(w), strings.Join(rows, "\n")) // escapes count towards the widths
	w.Flush()
	return table.String()
}

// oneOnEachLine returns what [ask] prints for a list: nothing at all if it is empty.
func oneOnEachLine(names []string) any {
	if len(names) == 0 {
		return nil
	}
	return data(strings.Join(names, "\n"))
}

func putCommand() *cobra.Command {
	var in, at string
	c := ask("put ID SEGMENT", "put a user into a segment, or extend that membership", client.Options{ExactExpiries: true},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			expiry, err := expiryOf(in, at)
			if err != nil {
				return nil, err
			}
			return statusOf(headcount.Put(ctx, client.Membership{ID: args[0], Segment: args[1], Expiry: expiry}))
		})
	c.PreRunE = func(c *cobra.Command, _ []string) error { return refuseEmptyFlags(c) }
	c.Flags().StringVar(&in, "expires-in", "", "`length` of the membership, such as 30d or 1h30m, or never (default: never in a protected segment, and otherwise the cluster's write.default_lifetime)")
	c.Flags().StringVar(&at, "expires-at", "", "`instant` at which the membership ends, such as 2027-12-28T13:20:00Z, or in Unix seconds")
	return c
}

// expiryOf reads the flags of put. 0 leaves the expiry to the cluster.
func expiryOf(in, at string) (client.UnixSeconds, error) {
	switch {
	case in != "" && at != "":
		return 0, wrongUsage("give --expires-in or --expires-at, not both")
	case at == record.NeverText:
		return client.Never, nil
	case at != "":
		seconds, err := timeparse.Parser{}.Expiry(at)
		if err != nil {
			return 0, wrongUsage("--expires-at %v", err)
		}
		return client.UnixSeconds(seconds), nil
	}
	return fromNow("--expires-in", in)
}

func statusOf(w client.Written, err error) (any, error) { return w.Status, err }

func joinCommand() (c *cobra.Command) {
	var old string
	c = ask("join NODE ADDRESS", "add a node to the cluster, by its ID and peer address, and wait until it has its shards", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			if old != "" {
				return "replaced", resize.ReplaceNode(ctx, headcount, old, args[0], args[1], c.ErrOrStderr())
			}
			return "joined", resize.Join(ctx, headcount, args[0], args[1], c.ErrOrStderr())
		})
	c.Flags().StringVar(&old, "replace", "", "`ID` of an existing node that the new node replaces: the old node leaves, and no shard is split")
	return c
}

func leaveCommand() (c *cobra.Command) {
	var force bool
	c = ask("leave NODE", "remove a node from the cluster, by its ID, and wait until it has left", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			return "left", resize.Leave(ctx, headcount, args[0], force, c.ErrOrStderr())
		})
	c.Flags().BoolVar(&force, "force", false, "remove a node that does not answer; use this only if the node will never come back with its data")
	return c
}

func drainCommand() *cobra.Command {
	var patience time.Duration
	c := ask("drain NODE", "prepare a node for maintenance: move its leaderships to other nodes, and wait until it leads nothing", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			if patience < 0 {
				return nil, wrongUsage("--wait is negative: write it like 30s")
			}
			return "drained: " + args[0] + " leads nothing; stop it only while /readyz/full passes", resize.Drain(ctx, headcount, args[0], patience)
		})
	c.Long = c.Short + "\n\nThe node keeps its replicas, and still votes in elections. It stays drained, also after a restart,\nuntil you run headcount undrain."
	c.Flags().DurationVar(&patience, "wait", 30*time.Second, "fail if the node is still a leader after this long; the node then stays marked as drained")
	return c
}

func undrainCommand() *cobra.Command {
	return ask("undrain NODE", "let a drained node lead and serve clients again", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			return "undrained", headcount.Undrain(ctx, args[0])
		})
}

func splitCommand() (c *cobra.Command) {
	return ask("split [TOTAL]", "split shards until there are TOTAL (default: one more than now), and wait until done", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, args []string) (_ any, err error) {
			total := 0
			if len(args) > 0 {
				if total, err = strconv.Atoi(args[0]); err != nil || total < 1 {
					return nil, wrongUsage("TOTAL is %q: write how many shards the cluster is to have", args[0])
				}
			}
			shards, err := resize.Split(ctx, headcount, total, c.ErrOrStderr())
			if err != nil {
				return "", err
			}
			return display.Counted(shards, "shard"), nil
		})
}
