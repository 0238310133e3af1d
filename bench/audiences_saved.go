package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/client"
	"headcount/internal/saved"
)

const (
	savedChecked = 10 // the audiences whose counts are asked for, and compared with the population
	savedTurns   = 40 // the writes last so many turns: by default, for two passes at full size
)

// measureSaved measures writes at a fixed rate without saved audiences, with more and more of them, and without again.
func (c *audiencesCommand) measureSaved(ctx context.Context, s *store, found *report.Jobs) error {
	headcount, err := client.New(client.Options{RetriesMax: 10}, "http://"+s.addresses[0])
	if err != nil {
		return err
	}
	all := drawAudiences(s.people.Titles)
	checked, err := answered(all[:savedChecked], s.people, s.filled)
	if err != nil {
		return err
	}
	have := 0
	for _, want := range []int{0, 100, len(all), 0} {
		for ; err == nil && have < want; have++ {
			_, err = headcount.SaveAudience(ctx, client.SavedAudience{Name: fmt.Sprint("a", have), Expression: all[have].text})
		}
		for ; err == nil && have > want; have-- {
			err = headcount.DeleteAudience(ctx, fmt.Sprint("a", have-1), "")
		}
		for counted := false; err == nil && !counted; time.Sleep(awaitEvery) {
			var list []client.ListedAudience
			list, err = headcount.SavedAudiences(ctx)
			counted = !slices.ContainsFunc(list, func(a client.ListedAudience) bool { return a.AsOf == 0 })
		}
		if err != nil {
			return err
		}
		c.measureBesidePasses(ctx, s, fmt.Sprint(want, " saved"), checked[:min(want, savedChecked)], found)
	}
	return nil
}

// drawAudiences returns expressions of four titles, which are drawn as the segments of the population wide are.
func drawAudiences(titles []string) []question {
	r, all := rand.New(rand.NewPCG(1, 1)), make([]question, saved.AudiencesMax)
	title := func() string { return titles[int(math.Pow(float64(len(titles)+1), r.Float64()))-1] }
	for i := range all {
		all[i].text = fmt.Sprintf("(%s OR %s) AND %s AND NOT %s", title(), title(), title(), title())
	}
	return all
}

func (c *audiencesCommand) measureBesidePasses(ctx context.Context, s *store, name string, checked []question, found *report.Jobs) {
	const subject = "saved audiences"
	writes := s.renewals(name+", writes", c.rate, steadyConnections)
	writes.Base = "0 saved, writes"
	if len(checked) == 0 {
		found.Measure(ctx, subject, 1, savedTurns*c.duration, drive.Turn{writes})
		return
	}
	var oldest oldestCount
	var calls []drive.Call
	for i, q := range checked {
		calls = append(calls, drive.Call{Method: "GET", Path: fmt.Sprintf("/audiences/a%d/count", i), Check: func(reply []byte) error { return oldest.check(q, reply) }})
	}
	counts, scanned := s.asking(name+", counts", len(s.addresses), calls...), s.secondsOfPasses()
	counts.Rate, counts.Pids = 20, nil
	asked := make(chan drive.Figures) // in one turn, the writes would get no processor time
	go func() { asked <- drive.Turn{counts}.Run(ctx, savedTurns*c.duration, 0)[0] }()
	found.Measure(ctx, subject, 1, savedTurns*c.duration, drive.Turn{writes})
	found.Add(subject, counts, <-asked)
	found.State(name+", oldest count, s", oldest.age.Seconds())
	found.State(name+", passes, % of a processor", 100*(s.secondsOfPasses()-scanned)/(savedTurns*c.duration).Seconds())

	ask := func(what, path string) drive.Turn { // neither is checked, so that both cost the client the same
		j := s.job(name+", "+what, drive.OpenCalls(s.addresses, func(w *drive.Workload, m drive.Membership) drive.Call {
			return drive.Call{Method: "GET", Path: userPath(w, m) + path, Check: func([]byte) error { return nil }}
		}), turnConnections)
		j.Base = name + ", lookups"
		return drive.Turn{j, s.renewals(j.Name+", writes beside them", c.rate, steadyConnections)}
	}
	found.Measure(ctx, "a user's audiences", c.runs, c.duration, ask("lookups", ""), ask("audiences", "/audiences"))
}

// oldestCount checks the counts of saved audiences, and keeps their highest age.
type oldestCount struct {
	sync.Mutex
	age time.Duration
}

func (o *oldestCount) check(q question, reply []byte) error {
	var got struct{ UsersCount, AsOf int64 }
	if json.Unmarshal(reply, &got) != nil || got.UsersCount != q.want.Users {
		return fmt.Errorf("%s: %s", q, reply)
	}
	o.Lock()
	defer o.Unlock()
	o.age = max(o.age, time.Since(time.Unix(got.AsOf, 0)))
	return nil
}

func (s *store) secondsOfPasses() (sum float64) {
	for _, address := range s.addresses {
		c := drive.NewConnection(address, drive.Workload{}, drive.ReplyTimeout)
		if sums, err := metricSums(c); err == nil { // a node that is down shows in the jobs
			sum += sums["headcount_saved_audiences_scan_seconds_total"]
		}
		c.Close()
	}
	return sum
}
