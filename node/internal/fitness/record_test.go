package fitness

import (
	"slices"
	"testing"
	"time"
)

const ms = time.Millisecond

var (
	well     = Signs{Sync: 2 * ms, Delay: ms, RoundTrip: ms, Processors: 4}
	slowDisk = Signs{Sync: 500 * ms, Processors: 4}
	cutOff   = Signs{NoPostgres: true}
	bothWell = []Signs{well, well}
)

func (r Record) after(d time.Duration, own Signs, others []Signs) Record {
	for range d / Interval {
		r = r.Next(own, others)
	}
	return r
}

func TestWhoIsUnfitAndHowSoon(t *testing.T) {
	for name, c := range map[string]struct {
		own    Signs
		others []Signs
		after  time.Duration
		grade  Grade
		why    string
	}{
		"a slow disk":          {slowDisk, bothWell, 5 * time.Second, Slow, "disk syncs take 500ms, while the other nodes measure 2ms"},
		"a very slow disk":     {Signs{Sync: 3004 * ms, Delay: 60 * ms}, bothWell, 2 * time.Second, VerySlow, "disk syncs take 3s, while the other nodes measure 2ms"},
		"busy on a slow disk":  {Signs{Sync: 500 * ms, Used: 4}, bothWell, 5 * time.Second, Slow, "disk syncs take 500ms, while the other nodes measure 2ms"},
		"two of five are slow": {slowDisk, []Signs{slowDisk, well, well, well}, 5 * time.Second, Slow, "disk syncs take 500ms, while the other nodes measure 2ms"},
		"starved": {
			Signs{Delay: 300 * ms, Sync: 400 * ms, RoundTrip: 400 * ms, Used: 4.0 / 9},
			bothWell,
			5 * time.Second, Slow, "the process is scheduled 300ms late, while the other nodes measure 1ms",
		},
		"slow links":    {Signs{RoundTrip: 300 * ms, Used: 2}, bothWell, 5 * time.Second, Slow, "network round trips take 300ms, while the other nodes measure 1ms"},
		"no PostgreSQL": {cutOff, []Signs{cutOff, well}, 20 * time.Second, NoPostgres, "the node cannot use PostgreSQL, although other nodes can"},
	} {
		r := Record{}.Next(well, bothWell).after(c.after-Interval, c.own, c.others)
		if r.Grade != Fit {
			t.Errorf("%s: unfit before %v", name, c.after)
		}
		if r = r.Next(c.own, c.others); r.Grade != c.grade || r.Why != c.why {
			t.Errorf("%s: grade %d (%s), want %d (%s)", name, r.Grade, r.Why, c.grade, c.why)
		}
	}
}

func TestWhoStaysFit(t *testing.T) {
	for name, nodes := range map[string][]Signs{
		"alone":                      {{Sync: time.Minute, NoPostgres: true}},
		"all disks are slow":         {{Sync: time.Second}, slowDisk, slowDisk},
		"a majority is slow":         {slowDisk, slowDisk, well},
		"slower, but quick enough":   {{Sync: 90 * ms, Delay: 40 * ms, RoundTrip: 150 * ms}, well, well},
		"merely busy":                {{Sync: 200 * ms, Delay: 200 * ms, RoundTrip: 300 * ms, Used: 3.9}, well, well},
		"taking a snapshot":          {{Sync: 300 * ms, Saving: true}, well, well},
		"PostgreSQL is down for all": {cutOff, cutOff, cutOff},
	} {
		if r := (Record{}).after(time.Hour, nodes[0], nodes[1:]); r.Grade != Fit {
			t.Errorf("%s: %s", name, r.Why)
		}
	}
}

func TestHiccupsAreNoFault(t *testing.T) {
	var r Record
	for range 100 {
		r = r.Next(Signs{Delay: time.Minute}, bothWell).after(2*time.Second, slowDisk, bothWell).after(2*time.Second, well, bothWell)
	}
	if r.Why != "" {
		t.Error(r.Why)
	}
}

func TestProbationDoublesAndIsForgiven(t *testing.T) {
	var r Record
	var waits []time.Duration
	fail := func() {
		r = r.after(10*time.Second, slowDisk, bothWell)
		var waited time.Duration
		for ; r.Grade != Fit; waited += Interval {
			r = r.Next(well, bothWell)
		}
		waits = append(waits, waited.Truncate(10*time.Second)/time.Second)
	}
	for range 7 {
		fail()
	}
	r = r.after(time.Hour, well, bothWell)
	fail()
	if want := []time.Duration{30, 60, 120, 240, 480, 960, 960, 30}; !slices.Equal(waits, want) {
		t.Errorf("fit after %d seconds, want %d", waits, want)
	}
}

func TestADiskThatComesAndGoesMovesFewLeaders(t *testing.T) {
	for period, changesMax := range map[time.Duration]int{30 * time.Second: 1, time.Minute: 3, 2 * time.Minute: 5} {
		var r Record
		changes := 0
		for at := time.Duration(0); at < 10*time.Minute; at += Interval {
			own, led := well, r.Grade == Fit
			if at%period < 10*time.Second {
				own = slowDisk
			}
			if r = r.Next(own, bothWell); led != (r.Grade == Fit) {
				changes++
			}
		}
		if changes == 0 || changes > changesMax {
			t.Errorf("slow for 10 s in every %v: %d changes, want 1 to %d", period, changes, changesMax)
		}
	}
}

func TestANodeDoesNotRecoverByTheOthersFailing(t *testing.T) {
	for _, bad := range []Signs{slowDisk, cutOff} {
		if r := (Record{}).after(time.Minute, bad, bothWell).after(time.Hour, bad, []Signs{bad, bad}); r.Grade != Recovering {
			t.Errorf("%+v: grade %d", bad, r.Grade)
		}
	}
}

func TestGradesOverTime(t *testing.T) {
	far := Record{}.Next(Signs{}, nil).after(time.Hour, Signs{RoundTrip: 250 * ms}, bothWell)
	slow := Record{}.after(20*time.Second, slowDisk, bothWell)
	for name, c := range map[string]struct {
		Record
		want Grade
	}{
		"far away from the start":           {far, Distant},
		"and then on a slow disk":           {far.after(10*time.Second, Signs{Sync: time.Second, RoundTrip: 250 * ms}, bothWell), VerySlow},
		"slow for a while":                  {slow, Slow},
		"slow for long":                     {slow.after(20*time.Second, slowDisk, bothWell), VerySlow},
		"repaired while PostgreSQL is down": {slow.after(time.Minute, cutOff, []Signs{cutOff, cutOff}), Fit},
	} {
		if c.Grade != c.want {
			t.Errorf("%s: grade %d, want %d", name, c.Grade, c.want)
		}
	}
}

// One short round trip would end the allowance for a distant node, and a long one would blame a near node.
func TestALateVoterMakesANodeNeitherNearNorFar(t *testing.T) {
	late, trips := Signs{Delay: 400 * ms}, []time.Duration{250 * ms, 300 * ms}
	for want, others := range map[time.Duration][]Signs{250 * ms: bothWell, 300 * ms: {late, well}, 0: {late, late}} {
		if got := RoundTrip(trips, others); got != want {
			t.Errorf("beside %+v: %v, want %v", others, got, want)
		}
	}
}
