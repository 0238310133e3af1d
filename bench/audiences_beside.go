package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
)

// rates is a flag of writes per second, separated by commas.
type rates []float64

func (r *rates) String() string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(*r), " ", ","), "[]")
}

func (r *rates) Set(text string) error {
	*r = nil
	for field := range strings.SplitSeq(text, ",") {
		rate, err := strconv.ParseFloat(field, 64)
		if err == nil {
			err = within("beside", rate, 1, rateMax)
		}
		if err != nil {
			return err
		}
		*r = append(*r, rate)
	}
	return nil
}

// measureBeside has one client ask for each intersection among the questions, on idle clusters and beside renewals.
func (o *storeOptions) measureBeside(ctx context.Context, clusters []*store, questions []question, found *report.Jobs) {
	for _, q := range questions {
		if q.form != overlap {
			continue
		}
		var turns []drive.Turn
		for _, s := range clusters {
			idle := s.asking(s.name+", idle", 1, q.audienceCall())
			turns = append(turns, drive.Turn{idle})
			for _, rate := range o.beside {
				asking, writes := idle, fmt.Sprintf("%s writes/s", report.Grouped(rate))
				asking.Name, asking.Base = s.name+", beside "+writes, idle.Name
				renewals := s.renewals(s.name+", the "+writes, rate, min(steadyConnections, int(rate)))
				renewals.Beside = true
				turns = append(turns, drive.Turn{asking, renewals})
			}
		}
		found.Measure(ctx, q.String(), o.runs, o.duration, turns...)
	}
}
