package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/printable"
)

func emptyCommand() (c *cobra.Command) {
	var yes bool
	c = ask("empty SEGMENT", "remove all users from a segment", client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			uses, _ := usesOf(ctx, headcount, args[0])
			if !mayEnd(c, uses, yes, fmt.Sprintf("Remove all users from %q?", args[0])) {
				return nil, errors.New("nothing was emptied")
			}
			return statusOf(headcount.Empty(ctx, args[0]))
		})
	c.Long = c.Short + "\n\nThe command warns if saved audiences use the segment, or if the segment is watched.\nOn a terminal, it then asks for confirmation."
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return c
}

// mayEnd warns of the uses of a segment that is to lose all its members. If there are any, it asks on a terminal.
func mayEnd(c *cobra.Command, uses []string, yes bool, question string) bool {
	for _, use := range uses {
		warn(c, use)
	}
	asks := len(uses) > 0 && !yes && canAsk(c)
	return !asks || confirmed(c, question)
}

func canAsk(c *cobra.Command) bool { return isTerminal(c.InOrStdin()) && isTerminal(c.ErrOrStderr()) }

func hasHistory(ctx context.Context, headcount *client.Client, title string) bool {
	if !hasMembers(ctx, headcount, title) {
		return false
	}
	history, _ := headcount.History(ctx, title) // a warning must not make the command fail
	return slices.ContainsFunc(history.Points, func(p client.Point) bool { return p.UsersCount > 0 })
}

// hasMembers reports whether a segment has members. It reports false if the token lacks the role read.
func hasMembers(ctx context.Context, headcount *client.Client, title string) bool {
	members, _ := countOf(ctx, headcount, title)
	return members > 0
}

// countOf is a linearizable [client.Client.Count] that does not warn of a segment without members.
func countOf(ctx context.Context, headcount *client.Client, title string) (uint64, error) {
	first, err := headcount.Counts(ctx, client.Prefix(title), client.Limit(1), client.Linearizable())
	if len(first) == 0 || first[0].Title != title {
		return 0, err
	}
	return first[0].UsersCount, err
}

// usesOf says what depends on a segment, as far as the token may read that.
func usesOf(ctx context.Context, headcount *client.Client, title string) (uses []string, isExcluded bool) {
	if !hasMembers(ctx, headcount, title) {
		return nil, false
	}
	audiences, _ := headcount.SavedAudiences(ctx, client.Linearizable()) // a warning must not make the command fail
	for _, a := range audiences {
		switch e, _ := audience.Parse(a.Expression); { // the cluster has parsed it
		case !e.Operands.Match(title):
		case e.Excluded().Match(title):
			isExcluded = true
			uses = append(uses, fmt.Sprintf("the saved audience %q excludes %q, whose users may then enter it", a.Name, title))
		default:
			uses = append(uses, fmt.Sprintf("the saved audience %q uses %q", a.Name, title))
		}
	}
	if watches, _ := headcount.Watches(ctx); isWatched(watches, title) {
		uses = append(uses, fmt.Sprintf("%q is watched, so readers of the feed and webhooks are told that all its users have left", title))
	}
	return uses, isExcluded
}

func isTerminal(stream any) bool {
	if w, ok := stream.(io.Writer); ok {
		stream = printable.Exact(w)
	}
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// confirmed asks a question, and reports whether the answer is yes. An interruption counts as no.
func confirmed(c *cobra.Command, question string) bool {
	c.PrintErr(question + " [y/N] ")
	answer := make(chan string, 1)
	go func(in io.Reader) { // it outlasts an interruption, with which the process ends
		line, _ := bufio.NewReader(in).ReadString('\n') // a part of a line is an answer too
		answer <- strings.ToLower(strings.TrimSpace(line))
	}(c.InOrStdin())
	select {
	case given := <-answer:
		return given == "y" || given == "yes"
	case <-c.Context().Done():
		return false
	}
}
