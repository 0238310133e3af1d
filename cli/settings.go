package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/cluster"
	"headcount/internal/config"
	"headcount/internal/errcode"
)

func setCommand() (c *cobra.Command) {
	var asJSON, yes bool
	c = ask("set [KEY] [VALUE]", "change a cluster-wide (replicated) setting without a restart, or print all such settings", client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			switch len(args) {
			case 1:
				return nil, wrongUsage("VALUE is missing: write it like headcount set cluster.segments_max 20000")
			case 2:
				if args[0] == cluster.ProtectedKey {
					return "set", setProtected(c, headcount, args[1])
				}
				return "set", setOrAsk(c, headcount, args[0], args[1], yes)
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
	c.Flags().BoolVar(&asJSON, "json", false, "print the settings as a JSON object")
	c.Flags().BoolVar(&yes, "yes", false, "accept that a lower cluster.history_points or a finer tick.schedule drops points of the history")
	return c
}

// setOrAsk changes a setting. A change that drops points of the history needs a yes, from the flag or from a terminal.
func setOrAsk(c *cobra.Command, headcount *client.Client, key, value string, yes bool) error {
	err := headcount.Set(c.Context(), key, value)
	loss, ok := errors.AsType[*client.Problem](err)
	if !ok || loss.Code != errcode.DropsHistory || !yes && !isTerminal(c.InOrStdin()) {
		return err
	}
	warn(c, loss.Detail)
	if !yes && !confirmed(c, "Drop these points?") {
		return errors.New("nothing was changed")
	}
	return headcount.SetDroppingHistory(c.Context(), key, value)
}

// setProtected changes write.protected_segments, and warns of what a typing error would do.
func setProtected(c *cobra.Command, headcount *client.Client, value string) error {
	ctx := c.Context()
	status, _ := headcount.Cluster(ctx) // a warning must not make the command fail
	if err := headcount.Set(ctx, cluster.ProtectedKey, value); err != nil {
		return err
	}
	now := protectedIn(value)
	for _, title := range protectedIn(status.Settings[cluster.ProtectedKey]) {
		if !slices.Contains(now, title) {
			warn(c, fmt.Sprintf("%q is not in the new list, so it is not protected", title))
		}
	}
	for _, title := range now {
		_, _ = headcount.Count(ctx, title) // the node warns of a title without members
	}
	return nil
}

// protectedIn returns the titles in a value of write.protected_segments, or none if it is invalid.
func protectedIn(value string) []string {
	c, err := config.DefaultWith(cluster.ProtectedKey, value)
	if err != nil {
		return nil
	}
	return c.Write.ProtectedSegments.Titles.All()
}

// fileSettings returns the replicated settings of a node's cluster.yml. copies says whether the node copies to PostgreSQL.
func fileSettings(c *config.Config, copies bool) cluster.Settings {
	s, _ := cluster.SettingsOf(*c)
	if !copies {
		return s.WithOutboxOf(cluster.Settings{})
	}
	return s
}

// settingParser reads the settings of headcount set for a node that has started with own.
func settingParser(own *config.Config) func(key, value string) (cluster.Settings, error) {
	return func(key, value string) (cluster.Settings, error) {
		c, err := config.DefaultWith(key, value)
		if err != nil {
			return cluster.Settings{}, err
		}
		if c.Write.ExpiryStep > own.Write.LifetimeMax {
			return cluster.Settings{}, fmt.Errorf("%s: %s is more than write.lifetime_max, so nothing would be rounded: give less", key, value)
		}
		return fileSettings(c, true), nil
	}
}

// showSettings writes settings as the file has them.
func showSettings(s cluster.Settings) map[string]string {
	if s == (cluster.Settings{}) { // there is no cluster yet
		return nil
	}
	return s.Show()
}
