package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"headcount/bench/internal/drive"
	"headcount/client"
)

// probed is a watched segment that the large work does not concern.
const probed = "probed"

// probing states the longest waits for an event, an erasure and a linearizable list, for as long as something takes.
func (r *nightRun) probing(ctx context.Context, of string, do func() error) error {
	database, err := pgx.Connect(ctx, r.cluster.PostgresURL())
	if err != nil {
		return err
	}
	defer func() { _ = database.Close(ctx) }()
	page, err := r.client.Changes(ctx, client.ChangesQuery{After: "now"})
	if err != nil {
		return err
	}
	until := func(holds func() (bool, error)) error {
		for {
			if ok, err := holds(); ok || err != nil || drive.Sleep(ctx, settleEvery) != nil {
				return errors.Join(err, ctx.Err())
			}
		}
	}
	put := func(id string) error {
		_, err := r.client.Put(ctx, client.Membership{ID: id, Segment: probed})
		return err
	}
	hasRow := func(id string, want bool) error {
		return until(func() (has bool, err error) {
			err = database.QueryRow(ctx, `SELECT EXISTS (SELECT FROM users WHERE id = $1) = $2`, id, want).Scan(&has)
			return has, err
		})
	}
	erased := rand.Text() // the next to be, who has a row
	if err := errors.Join(put(erased), hasRow(erased, true)); err != nil {
		return err
	}
	probes := []struct {
		name string
		do   func(id string) error
	}{
		{"event", func(id string) error {
			return until(func() (_ bool, err error) {
				page, err = r.client.Changes(ctx, client.ChangesQuery{After: page.Next, Segments: []string{probed}})
				return slices.ContainsFunc(page.Changes, func(e client.Event) bool { return e.ID == id }), err
			})
		}},
		{"erasure", func(id string) error {
			_, err := r.client.Erase(ctx, erased)
			err, erased = errors.Join(err, hasRow(erased, false)), id
			return err
		}},
		{"linearizable list", func(string) error {
			return until(func() (bool, error) {
				_, _, err := r.client.Members(ctx, probed, client.Linearizable(), client.Limit(1))
				return err == nil, nil
			})
		}},
	}
	var running errgroup.Group
	longest := make([]time.Duration, len(probes))
	asking, stop := context.WithCancel(ctx)
	for i, p := range probes {
		running.Go(func() (err error) {
			for err == nil && drive.Sleep(asking, 2*awaitEvery) == nil {
				began, id := time.Now(), rand.Text()
				if err = put(id); err == nil {
					err = p.do(id)
				}
				longest[i] = max(longest[i], time.Since(began))
			}
			return err
		})
	}
	err = do()
	stop()
	err = errors.Join(err, running.Wait())
	for i, p := range probes {
		r.found.State(fmt.Sprintf("%s, slowest %s, s", of, p.name), longest[i].Seconds())
	}
	return err
}
