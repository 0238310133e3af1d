package cli

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/cluster"
	"headcount/config"
)

func setCommand() (c *cobra.Command) {
	var asJSON bool
	c = ask("set [KEY] [VALUE]", "change a replicated setting on all nodes, or print them", client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			switch len(args) {
			case 1:
				return nil, wrongUsage("VALUE is missing: write it like headcount set cluster.segments_max 20000")
			case 2:
				if args[0] == protectedKey {
					return "set", setProtected(c, headcount, args[1])
				}
				return "set", headcount.Set(ctx, args[0], args[1])
			}
			status, err := headcount.Cluster(ctx)
			if asJSON {
				text, _ := json.Marshal(status.Settings) // strings cannot fail
				return string(text), err
			}
			rows := []string{"KEY\tVALUE"}
			for _, key := range slices.Sorted(maps.Keys(status.Settings)) {
				rows = append(rows, key+"\t"+status.Settings[key])
			}
			return aligned(rows), err
		})
	c.Flags().BoolVar(&asJSON, "json", false, "print the settings as an object")
	return c
}

// fileSettings returns what is replicated of the file of a node that copies to PostgreSQL, or does not.
func fileSettings(c *config.Config, copies bool) cluster.Settings {
	s, _ := cluster.SettingsOf(*c)
	if !copies {
		return s.WithOutboxOf(cluster.Settings{})
	}
	return s
}

func parseSetting(key, value string) (cluster.Settings, error) {
	c, err := config.DefaultWith(key, value)
	if err != nil {
		return cluster.Settings{}, err
	}
	return fileSettings(c, true), nil
}

// showSettings writes settings as the file has them.
func showSettings(s cluster.Settings) map[string]string {
	if s == (cluster.Settings{}) { // there is no cluster yet
		return nil
	}
	return s.Show()
}
