package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/tools/display"
	"headcount/tools/importer"
)

const (
	shrinkDefaultUsage = "(default: 25% if it has at least 100 members)"

	keptTitleHelp = "Saved audiences, a watch and the history keep the title %s, and the command lists them.\n" +
		"On a terminal, it asks for confirmation if a saved audience or a watch uses %[1]s.\n" +
		"Without one, it needs --yes if a saved audience excludes %[1]s."
)

// shrinkFlag defines --max-shrink, which leaves limit nil unless it is given.
func shrinkFlag(c *cobra.Command, limit **float64, usage string) {
	c.Flags().Func("max-shrink", usage, func(text string) error {
		number, found := strings.CutSuffix(text, "%")
		percent, err := strconv.ParseFloat(number, 64)
		if *limit = &percent; found && err == nil && percent >= 0 && percent <= importer.AnyShrink {
			return nil
		}
		return errors.New("give 0% to 100%, with the percent sign")
	})
}

func replaceCommand() (c *cobra.Command) {
	var yes bool
	var limit *float64
	c = ask("replace SEGMENT WITH", "atomically replace the members of SEGMENT with those of the segment WITH, and leave WITH empty", client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			title, with := args[0], args[1]
			if err := mayMove(c, headcount, with, title, yes, func() error { return checkLoss(ctx, headcount, title, with, limit) }); err != nil {
				return nil, fmt.Errorf("%w; nothing was replaced", err)
			}
			return statusOf(headcount.Replace(ctx, title, with))
		})
	c.Long = c.Short + "\n\nThe old members of SEGMENT are lost. To give a segment an unused title, use headcount rename.\n" + fmt.Sprintf(keptTitleHelp, "WITH")
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation; a large loss still needs --max-shrink")
	shrinkFlag(c, &limit, "replace nothing if the count of SEGMENT would fall by more than this `percentage` "+shrinkDefaultUsage)
	return c
}

func renameCommand() (c *cobra.Command) {
	var yes bool
	c = ask("rename OLD NEW", "atomically give the segment OLD the title NEW, which must have no members", client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			old, title := args[0], args[1]
			if old == title {
				return nil, wrongUsage("OLD and NEW are the same: give two titles")
			}
			if err := mayMove(c, headcount, old, title, yes, func() error { return checkUnused(ctx, headcount, title) }); err != nil {
				return nil, fmt.Errorf("%w; nothing was renamed", err)
			}
			if _, err := headcount.Replace(ctx, title, old); err != nil {
				return nil, fmt.Errorf("renaming %q: %w", old, err)
			}
			return "renamed", nil
		})
	c.Long = c.Short + "\n\nDo not write to NEW until the command has ended.\n" + fmt.Sprintf(keptTitleHelp, "OLD")
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return c
}

// mayMove fails unless the members of one segment may take the place of another's. The cluster does not make checkTarget a
// condition of the move, so it is repeated last, after a question that may have stood for long.
func mayMove(c *cobra.Command, headcount *client.Client, from, to string, yes bool, checkTarget func() error) error {
	if from == to {
		return nil // the node refuses that
	}
	if err := checkTarget(); err != nil {
		return err
	}
	if hasHistory(c.Context(), headcount, from) {
		warn(c, fmt.Sprintf("the history of %q stays with that title, and %q keeps its own", from, to))
	}
	question := fmt.Sprintf("Move all users of %q to %q, although the audiences or the watch above keep using the old title?", from, to)
	uses, isExcluded := usesOf(c.Context(), headcount, from)
	if !mayEnd(c, uses, yes, question) {
		return errors.New("that was not confirmed")
	}
	if isExcluded && !yes && !canAsk(c) { // the next member of the old title would end the refusal of an empty exclusion
		return fmt.Errorf("a saved audience excludes %q, and would hand out its present members: have the audience exclude %q too, give --yes, and afterwards take the old title out of the audience", from, to)
	}
	return checkTarget()
}

// checkLoss fails if the segment with is too small to replace the segment title.
func checkLoss(ctx context.Context, headcount *client.Client, title, with string, limit *float64) error {
	if limit != nil && *limit == importer.AnyShrink {
		return nil
	}
	after, err := countOf(ctx, headcount, with)
	if err != nil || after == 0 { // the node refuses a segment without members
		return importer.ExplainUncounted(err)
	}
	before, err := countOf(ctx, headcount, title)
	if err != nil {
		return importer.ExplainUncounted(err)
	}
	return importer.CheckShrink(title, before, after, limit)
}

func checkUnused(ctx context.Context, headcount *client.Client, title string) error {
	members, err := countOf(ctx, headcount, title)
	if err != nil {
		return fmt.Errorf("checking that %q has no members: %w", title, err)
	}
	if members > 0 {
		return fmt.Errorf("%q has %s, who would be lost: choose another title, or merge the segments as docs/AUDIENCES.md#merging shows",
			title, display.Counted(int64(members), "member"))
	}
	return nil
}
