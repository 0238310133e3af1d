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
	"headcount/tools"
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

func statusCommand() *cobra.Command {
	var (
		url           string
		as            tools.Credentials
		asJSON, check bool
	)
	c := &cobra.Command{
		Use: "status", Short: "print what needs attention, and the cluster as a table",
		RunE: func(c *cobra.Command, _ []string) error {
			switch {
			case check:
				findings, err := as.Check(c.Context(), url, asJSON, c.OutOrStdout())
				if err != nil {
					return err
				}
				return judge(findings)
			case asJSON:
				return as.StatusJSON(c.Context(), url, c.OutOrStdout())
			}
			return as.Status(c.Context(), url, c.OutOrStdout())
		},
	}
	urlFlag(c, &url, &as)
	c.Flags().BoolVar(&asJSON, "json", false, "print the full response of GET /cluster instead of the table")
	c.Flags().BoolVar(&check, "check", false, "exit with 0 if nothing needs attention, 1 for a warning, 2 for a critical finding, 3 if that cannot be told")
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

func dismissCommand() (c *cobra.Command) {
	var id string
	c = ask("dismiss CODE", "hide a finding about lost or refused data, on all nodes, until it recurs", client.Options{},
		func(ctx context.Context, headcount *client.Client, code []string) (any, error) {
			if id == "" && c.Flags().Changed("node") {
				return nil, wrongUsage("--node is empty: give a node's ID, or leave it out to dismiss the finding for all nodes")
			}
			return "dismissed", headcount.Dismiss(ctx, code[0], id)
		})
	c.Long = c.Short + "\n\nSome findings are not only hidden. Dismissing postgres-replaced has the nodes fill that database,\n" +
		"postgres-taken has them take it over once the other cluster is silent, webhooks-held releases the webhooks,\n" +
		"and postgres-differs begins a new check of the copy."
	c.Flags().StringVar(&id, "node", "", "dismiss only the finding that concerns the node with this `ID`")
	return c
}
