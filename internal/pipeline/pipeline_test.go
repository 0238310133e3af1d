package pipeline

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBatchesKeepTheirOrderAndTheirBound(t *testing.T) {
	const width, batches, failing = 3, 100, 50
	failure := errors.New("the stage has failed")
	for _, stage := range []string{"none", "produce", "work", "consume"} {
		synctest.Test(t, func(t *testing.T) {
			fail := func(at string, batch int) error {
				time.Sleep(rand.N(time.Second))
				if at == stage && batch == failing {
					return failure
				}
				return nil
			}
			var consumed atomic.Int64
			err := Pipeline[int, int]{
				Width: width,
				Produce: func(_ context.Context, emit func(int) error) (err error) {
					for batch := 0; batch < batches && err == nil; batch++ {
						if held := batch + 1 - int(consumed.Load()); held > width+2 {
							t.Errorf("%d batches are held", held)
						}
						if err = fail("produce", batch); err == nil {
							err = emit(batch)
						}
					}
					return err
				},
				Work: func(_ context.Context, batch int) (int, error) { return -batch, fail("work", batch) },
				Consume: func(batch, result int) error {
					if want := int(consumed.Load()); batch != want || result != -want {
						t.Errorf("batch %d with the result %d comes in the place of %d", batch, result, want)
					}
					defer consumed.Add(1)
					return fail("consume", batch)
				},
			}.Run(t.Context())
			if stage == "none" && (err != nil || consumed.Load() != batches) || stage != "none" && (err != failure || consumed.Load() > failing+1) {
				t.Errorf("a failure of %s: %v after %d batches", stage, err, consumed.Load())
			}
		})
	}
}
