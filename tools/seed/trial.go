package seed

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headcount/client"
)

// firstRandom is the first membership of every random run. It outlasts the others, so the next run can recognize them by it.
func firstRandom(now time.Time) client.Membership {
	return client.Membership{ID: "made-up-user", Segment: seedSegments[0], Expiry: client.At(now.Add(seedLifetimeMax))}
}

// isMadeUp reports whether a title is one that [Run] uses.
func isMadeUp(title string) bool {
	inChoices := func(choices []proportion) bool {
		return slices.ContainsFunc(choices, func(p proportion) bool { return p.title == title })
	}
	return title == demoWatched || slices.Contains(seedSegments, title) || slices.ContainsFunc(demoChoices, inChoices) ||
		slices.ContainsFunc(demoTraits, func(t trait) bool { return t.title == title })
}

// checkTrial fails unless the cluster is empty, or has been seeded and has no other titles. Titles alone do not tell, because
// real segments are called sports and news too.
func checkTrial(ctx context.Context, headcount *client.Client) error {
	segments, err := headcount.Counts(ctx, client.Linearizable())
	if err != nil {
		return fmt.Errorf("checking that the cluster has no real users, which --force skips: %w", err)
	}
	if len(segments) == 0 {
		return nil
	}
	if other := slices.IndexFunc(segments, func(s client.SegmentCount) bool { return !isMadeUp(s.Title) }); other >= 0 {
		return realUsersIn(segments[other].Title)
	}
	now := time.Now()
	for _, sign := range []client.Membership{firstRandom(now), demoMemberships(demoExample, now)[0]} {
		if _, seeded, err := headcount.Member(ctx, sign.ID, sign.Segment); seeded || err != nil {
			return err
		}
	}
	return realUsersIn(segments[0].Title)
}

func realUsersIn(title string) error {
	return fmt.Errorf("the cluster has users that seed has not made, such as in %q: check --url and HEADCOUNT_URL, or give --force to mix made-up users with them", title)
}
