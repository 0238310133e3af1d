// Package pipeline works on several batches of a stream at once, and keeps their order.
package pipeline

import (
	"context"

	"golang.org/x/sync/errgroup"
)

// Pipeline has three stages, which run at the same time. It holds at most Width + 2 batches.
type Pipeline[In, Out any] struct {
	Width   int // calls of Work at once
	Produce func(ctx context.Context, emit func(In) error) error
	Work    func(context.Context, In) (Out, error)
	Consume func(In, Out) error // in the order of Produce
}

type job[In, Out any] struct {
	in  In
	out chan Out
}

// Run returns the first error of any stage, once all stages have ended.
func (p Pipeline[In, Out]) Run(ctx context.Context) error {
	stages, ctx := errgroup.WithContext(ctx)
	jobs := make(chan job[In, Out], p.Width-1)
	stages.Go(func() error {
		defer close(jobs)
		return p.Produce(ctx, func(in In) error {
			j := job[In, Out]{in, make(chan Out, 1)}
			select {
			case jobs <- j:
			case <-ctx.Done():
				return ctx.Err()
			}
			stages.Go(func() error {
				out, err := p.Work(ctx, in)
				if err == nil {
					j.out <- out
				}
				return err
			})
			return nil
		})
	})
	stages.Go(func() error {
		for j := range jobs {
			select {
			case out := <-j.out:
				if err := p.Consume(j.in, out); err != nil {
					return err
				}
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	return stages.Wait()
}
