package cli

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"headcount/client"
	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/tools/dial"
)

const (
	// completionTimeout is how long a shell waits for titles and names.
	completionTimeout = 2 * time.Second
	completionsMax    = 1000
)

// choices are the fixed values of flags, by command and flag.
var choices = map[string]string{
	"changes --after":      "now",
	"changes --change":     "entered left erased",
	"changes --format":     "csv spreadsheet ndjson",
	"dev --postgres":       "auto none",
	"erase --delimiter":    "tab",
	"erase --escapes":      "mysql spark snowflake none",
	"erase --from":         "csv xlsx parquet ndjson copy",
	"export --format":      "csv ndjson",
	"history --format":     "csv spreadsheet ndjson",
	"import --date-order":  "dmy mdy",
	"import --delimiter":   "tab",
	"import --escapes":     "mysql spark snowflake none",
	"import --expiry-unit": "s ms us ns",
	"import --from":        "postgres csv xlsx parquet ndjson copy",
	"members --format":     "csv spreadsheet ndjson",
	"restore --from":       "postgres",
	"segments --format":    "csv",
	"segments --order":     "asc desc",
	"segments --sort":      "users title change expiring match",
	"token new --role":     "read add write curate members monitor operate",
}

// addCompletions tells the shell what the arguments and flags of a command take, and those of the commands below it.
// It goes by the names that their values have in the help.
func addCompletions(c *cobra.Command) {
	for _, below := range c.Commands() {
		addCompletions(below)
	}
	if c.ValidArgs == nil {
		c.ValidArgsFunction = completeArgument
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.NoOptDefVal == "" {
			_ = c.RegisterFlagCompletionFunc(f.Name, flagCompletion(c, f)) // it fails if the flag has its own
		}
	})
}

func flagCompletion(c *cobra.Command, f *pflag.Flag) cobra.CompletionFunc {
	key := strings.TrimPrefix(c.CommandPath(), "headcount ") + " --" + f.Name
	switch value, _ := pflag.UnquoteUsage(f); {
	case choices[key] != "":
		return func(_ *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
			return offer(strings.Fields(choices[key]), begun, f.Value.Type() == "stringSlice")
		}
	case value == "file":
		return cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)
	case value == "directory":
		return cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
	case value == "title", value == "segment", value == "expression":
		return fromCluster(titles)
	case f.Name == "saved":
		return fromCluster(savedNames)
	}
	return cobra.NoFileCompletions
}

func completeArgument(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	names, name := strings.Fields(c.Use)[1:], ""
	if len(args) < len(names) || strings.Contains(c.Use, "...") {
		name = strings.Trim(names[min(len(args), len(names)-1)], "[.]")
	}
	switch saved, _ := c.Flags().GetBool("saved"); {
	case name == "FILE":
		return nil, cobra.ShellCompDirectiveDefault
	case name == "KEY":
		return offer(cluster.SettingKeys(), begun, false)
	case name == "CODE":
		var codes []string
		for _, kind := range finding.Kinds {
			if kind.Lasts {
				codes = append(codes, string(kind.Code))
			}
		}
		return offer(codes, begun, false)
	case name == "NAME" && c.Parent().Name() == "saved", name == "EXPRESSION" && saved:
		return fromCluster(savedNames)(c, args, begun)
	case name == "SEGMENT", name == "WITH", name == "OLD", name == "EXPRESSION":
		return fromCluster(titles)(c, args, begun)
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// offer returns the values that go on from what is begun. In a list, that is what follows the last comma.
func offer(values []string, begun string, list bool) (found []string, _ cobra.ShellCompDirective) {
	before := ""
	if list {
		before = begun[:strings.LastIndex(begun, ",")+1]
	}
	for _, value := range values {
		if strings.HasPrefix(before+value, begun) {
			found = append(found, before+value)
		}
	}
	return found, cobra.ShellCompDirectiveNoFileComp
}

// harmless matches the names that mean nothing to a shell. Whoever may write chooses the names, and the scripts of
// completion evaluate what they are given.
var harmless = regexp.MustCompile(`^[\pL\pN][\pL\pN _./:@+-]*$`)

// fromCluster completes with names that a node lists. It offers nothing if that fails.
func fromCluster(list func(ctx context.Context, headcount *client.Client, begun string) []string) cobra.CompletionFunc {
	return func(c *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		flag := func(name string) string {
			value, _ := c.Flags().GetString(name) // without it, Dial fails
			return value
		}
		as := dial.Credentials{Token: dial.FromEnvironment().Token, CA: flag("ca"), Cert: flag("cert")}
		headcount, err := as.Dial(flag("url"), client.Options{})
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer headcount.Close()
		ctx, cancel := context.WithTimeout(c.Context(), completionTimeout)
		defer cancel()
		return offer(slices.DeleteFunc(list(ctx, headcount, begun), func(name string) bool { return !harmless.MatchString(name) }), begun, false)
	}
}

func titles(ctx context.Context, headcount *client.Client, begun string) (names []string) {
	counts, _ := headcount.Counts(ctx, client.Prefix(begun), client.Limit(completionsMax))
	for _, c := range counts {
		names = append(names, c.Title)
	}
	return names
}

func savedNames(ctx context.Context, headcount *client.Client, _ string) (names []string) {
	all, _ := headcount.SavedAudiences(ctx)
	for _, a := range all {
		names = append(names, a.Name)
	}
	return names
}
