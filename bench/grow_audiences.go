package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"headcount/bench/internal/drive"
	"headcount/client"
)

const growSaved = 100

// measureQuestions can check the intersections, because each of the users beyond the population is in one segment.
func (c *growCommand) measureQuestions(ctx context.Context, w *watched) error {
	questions, err := answered(populations[c.population].questions, w.people, w.filled)
	if err == nil {
		c.measureBeside(ctx, []*store{&w.store}, questions, w.found)
	}
	return err
}

// measurePass saves audiences, and measures writes until all are counted.
func (c *growCommand) measurePass(ctx context.Context, w *watched) error {
	return w.beside(ctx, "counting saved audiences", c.rate, func() error {
		began := time.Now()
		for i, q := range drawAudiences(w.people.Titles)[:growSaved] {
			if _, err := w.client.SaveAudience(ctx, client.SavedAudience{Name: fmt.Sprint("a", i), Expression: q.text}); err != nil {
				return err
			}
		}
		for {
			list, err := w.client.SavedAudiences(ctx)
			if err == nil && !slices.ContainsFunc(list, func(a client.ListedAudience) bool { return a.AsOf == 0 }) {
				w.found.State(fmt.Sprint(len(list), " saved audiences have counts, s"), time.Since(began).Seconds())
				return nil
			}
			if err := cmp.Or(err, drive.Sleep(ctx, awaitEvery)); err != nil {
				return err
			}
		}
	})
}
