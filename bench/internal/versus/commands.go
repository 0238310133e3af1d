package versus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
)

// besideConnections keep the rate while a write stalls for a tenth of a second.
const besideConnections = 256

// Commands compares the commands with plain SQL, in seconds.
func Commands(ctx context.Context, o Options) (*Table, error) {
	t := &Table{Heading: []string{"command", "ours, s", "plain SQL, s"}}
	return t, eachRun(o, func(in inputs) error {
		return onSite(ctx, o, o.Nodes.Program, in, func(s *site) error {
			for _, j := range runnable(o) {
				if err := s.race(ctx, j, t.row(j.name)); err != nil {
					return fmt.Errorf("%s: %w", j.name, err)
				}
			}
			return s.compareTables(ctx)
		})
	})
}

// Beside compares the p99 of single writes beside each command with that of another program, in milliseconds.
func Beside(ctx context.Context, o Options) (*Table, error) {
	t := &Table{Heading: []string{fmt.Sprintf("p99 of %s writes/s beside", report.Grouped(o.Rate)), "ours, ms", "the other program, ms"}}
	sides := []struct {
		program string
		figures func(*Row) *[]float64
	}{
		{o.Nodes.Program, func(r *Row) *[]float64 { return &r.Ours }},
		{o.Against, func(r *Row) *[]float64 { return &r.Theirs }},
	}
	return t, eachRun(o, func(in inputs) error {
		defer slices.Reverse(sides) // or a machine that gets slower would favour one of them
		for _, side := range sides {
			err := onSite(ctx, o, side.program, in, func(s *site) error {
				for _, j := range slices.DeleteFunc(runnable(o), func(j job) bool { return j.alone }) {
					p99, err := s.beside(ctx, j)
					if err != nil {
						return fmt.Errorf("%s, %s: %w", side.program, j.name, err)
					}
					figures := side.figures(t.row(j.name))
					*figures = append(*figures, p99)
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// runnable returns the chosen jobs, without the console's if there is no browser.
func runnable(o Options) []job {
	return slices.DeleteFunc(jobs(), func(j job) bool {
		if !o.Names.MatchString(j.name) {
			return true
		}
		lacks := j.name == consoleJob && BrowserMissing() != ""
		if lacks {
			fmt.Fprintf(o.Progress, "%s is left out: install %s\n", j.name, BrowserMissing())
		}
		return lacks
	})
}

// eachRun calls do with new files for each run.
func eachRun(o Options, do func(inputs) error) error {
	for run := range o.Runs {
		dir, err := os.MkdirTemp(o.Nodes.Dir, "inputs-")
		if err != nil {
			return err
		}
		in := inputs{dir, o.Members, o.Seed + uint64(run), time.Now().AddDate(0, 0, 30).Truncate(time.Second)}
		if err = in.write(); err == nil {
			err = do(in)
		}
		if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
			return err
		}
	}
	return nil
}

// race does a job with Headcount, and then in SQL.
func (s *site) race(ctx context.Context, j job, row *Row) error {
	if err := s.prepare(ctx, j); err != nil {
		return err
	}
	began := time.Now()
	peakMiB, err := s.doOurs(ctx, j)
	ours := time.Since(began).Seconds()
	if err == nil {
		err = s.settle(ctx)
	}
	if err != nil {
		return err
	}
	began = time.Now()
	err = s.doPlain(ctx, j)
	theirs := time.Since(began).Seconds()
	row.Ours, row.Theirs, row.PeakMiB = append(row.Ours, ours), append(row.Theirs, theirs), max(row.PeakMiB, peakMiB)
	fmt.Fprintf(s.Progress, "%s: %.2f s, plain SQL %.2f s\n", j.name, ours, theirs)
	return err
}

// beside does a job with Headcount, and returns the p99 of the writes meanwhile.
func (s *site) beside(ctx context.Context, j job) (p99 float64, _ error) {
	if err := s.prepare(ctx, j); err != nil {
		return 0, err
	}
	load := drive.Workload{Segments: 300, Users: s.Members, Prefix: "view-", Seed: uint64(time.Now().UnixNano())}
	writers, err := drive.OpenWorkers(ctx, &drive.Service{Open: drive.OpenHTTP(s.cluster.Addresses())}, load, besideConnections, drive.UntilStopped)
	if err != nil {
		return 0, err
	}
	defer writers.Close()
	var writing sync.WaitGroup
	began, pace := time.Now(), drive.NewPace(s.Rate, drive.UntilStopped)
	writing.Go(func() { writers.Run(ctx, pace) })
	_, err = s.doOurs(ctx, j)
	pace.Stop()
	writing.Wait()
	f, _ := writers.Figures()
	report.PrintTrouble(s.Progress, j.name, drive.Figures{Trouble: f.Trouble})
	fmt.Fprintf(s.Progress, "%s: %.2f s, p50 %.1f ms, p99 %.1f ms\n", j.name, time.Since(began).Seconds(), f.Latency.P50, f.Latency.P99)
	if err == nil && f.Failed() > 0 {
		err = fmt.Errorf("%d writes beside it have failed", f.Failed())
	}
	return f.Latency.P99, err
}
