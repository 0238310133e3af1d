package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/tools/dial"
	"headcount/tools/status"
)

// checkResult is an exit status of status --check, by the convention of monitoring plugins. As an error, it has been
// reported already.
type checkResult int

const (
	checkWarning  checkResult = 1
	checkCritical checkResult = 2
	checkUnknown  checkResult = 3
)

func (r checkResult) Error() string { return fmt.Sprint("exit status ", int(r)) }

const statusHelp = `The first line says whether anything needs attention. Each problem, called a finding, follows with what to do.

The incarnation is the cluster's random ID, which a restore or a recovery changes. The cluster group is the Raft group
that keeps the list of nodes and the settings. Each shard is another Raft group, with a leader of its own.

The table of nodes has these columns, besides the addresses:

  STATE            whether the node is a member, is joining or is leaving, and whether it is drained
  ALIVE            whether the node has been heard from recently
  RELEASE          the release of Headcount that the node runs
  VERSION          the version of the protocol between nodes that this release speaks
  CLOCK            how far the node's clock is ahead of the cluster's time

The table of shards has these columns, besides the number of segments:

  LEADER           the node that takes the shard's writes
  TERM, INDEX      the Raft term, and the leader's position in the shard's log
  MEMBERSHIPS      the memberships in memory, including the expired ones that no tick has freed yet
  REPLICAS (LAG)   the nodes that hold the shard, and how many log entries each is behind the leader
  DIGESTS          whether replicas at the same position hold the same data; - if no two are at the same position
  WATERMARK        memberships that expired by this time were freed by a tick; counts do not depend on that
  OUTBOX ROWS      the writes that have not reached PostgreSQL yet

The tick is the scheduled job that frees expired memberships and records each segment's count in its history.
A write that PostgreSQL refuses is quarantined: it is put into a separate table, so that the copy can go on.`

func statusCommand() *cobra.Command {
	var (
		url           string
		as            dial.Credentials
		asJSON, check bool
	)
	c := &cobra.Command{
		Use: "status", Short: "print what needs attention, and the state of the nodes, the shards and PostgreSQL",
		RunE: func(c *cobra.Command, _ []string) error {
			headcount, err := as.Dial(url, client.Options{})
			if err != nil {
				return err
			}
			defer headcount.Close()
			reply, err := status.Write(c.Context(), headcount, asJSON, c.OutOrStdout())
			if err != nil || !check {
				return err
			}
			findings, err := status.Findings(reply)
			if err != nil {
				return err
			}
			return judge(findings)
		},
	}
	c.Long = c.Short + "\n\n" + statusHelp
	urlFlag(c, &url, &as)
	c.Flags().BoolVar(&asJSON, "json", false, "print the full response of GET /cluster instead of the table")
	c.Flags().BoolVar(&check, "check", false, "exit with 0 if nothing needs attention, 1 for a warning, 2 for a critical finding, 3 if the state is unknown")
	return c
}

// judge returns the result of the worst finding. A severity that only a later release knows counts as a warning.
func judge(findings []client.Finding) (result error) {
	for _, f := range findings {
		switch finding.Severity(f.Severity) {
		case finding.Info:
		case finding.Critical:
			return checkCritical
		default:
			result = checkWarning
		}
	}
	return result
}

// isCheck reports whether a command is status --check. It reads the arguments, because the parsing of flags ends at
// the first wrong one, and a usage error must not pass for a critical finding.
func isCheck(c *cobra.Command, args []string) bool {
	return c.Name() == "status" && slices.ContainsFunc(args, func(arg string) bool {
		name, value, _ := strings.Cut(arg, "=")
		on, err := strconv.ParseBool(value)
		return name == "--check" && (on || err != nil)
	})
}

const dismissHelp = `The finding is hidden on all nodes. Dismissing one of these findings also has an effect:

  postgres-replaced   The nodes start to copy to the new database.
  postgres-taken      The cluster takes the database over, unless the other cluster is using it.
  owner-unchecked     The cluster serves users before it has read PostgreSQL.
  resync-needed       The cluster serves writes, lookups and lists with the data that it has,
                      unless postgres-taken says that it refuses them.
  postgres-differs    The cluster compares itself with PostgreSQL again.
  segment-incomplete  The segments are listed and exported as they are.
  webhooks-held       The webhooks are sent again.
  replicas-lowered    The cluster accepts the lower number of replicas as intended.`

func dismissCommand() (c *cobra.Command) {
	var id string
	c = ask("dismiss CODE", "hide a finding of headcount status that is about lost or refused data, until it recurs", client.Options{AttemptTimeout: changeTimeout},
		func(ctx context.Context, headcount *client.Client, code []string) (any, error) {
			if id == "" && c.Flags().Changed("node") {
				return nil, wrongUsage("--node is empty: give a node's ID, or leave it out to dismiss the finding for all nodes")
			}
			return "dismissed", headcount.Dismiss(ctx, code[0], id)
		})
	c.Long = c.Short + "\n\n" + dismissHelp
	c.Flags().StringVar(&id, "node", "", "dismiss only the finding that concerns the node with this `ID`")
	return c
}
