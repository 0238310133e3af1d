package node

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/config"
	"headcount/internal/errcode"
	"headcount/internal/listing"
	"headcount/internal/timeparse"
)

func realSchedule(expression, timeZone string) (Schedule, error) {
	return config.ParseSchedule(expression, timeZone)
}

func TestPointsThatAChangeOfSettingsLoses(t *testing.T) {
	const day = 24 * 60 * 60
	now := time.Date(2027, 1, 7, 15, 40, 0, 0, time.UTC).Unix()
	n := &Node{options: Options{Schedule: realSchedule}}
	daily := n.extentOf(cluster.Settings{HistoryPoints: 400, TickSchedule: "@daily", TickTimeZone: "UTC"}, now)
	for _, c := range []struct {
		have           int
		apart          int64
		keep           uint64
		schedule, zone string
		want           int
	}{
		{400, day, 400, "@every 30s", "UTC", 400},
		{400, day, 400, "@hourly", "UTC", 384},
		{10, day, 400, "@hourly", "UTC", 0},
		{400, day, 10_000, "@hourly", "UTC", 0},
		{400, day, 300, "@daily", "UTC", 100},
		{400, 2 * day, 400, "0 3 * * *", "America/Santiago", 0}, // outages have stretched it
		{400, day, 400, "@yearly", "UTC", 0},
		{5, 1000, 400, "@every 1s", "UTC", 2}, // those of the last hour do not count
	} {
		var points []Point
		for i := c.have; i > 0; i-- {
			points = append(points, Point{At: now - int64(i)*c.apart})
		}
		after := n.extentOf(cluster.Settings{HistoryPoints: c.keep, TickSchedule: c.schedule, TickTimeZone: c.zone}, now)
		if got := after.loses(points, daily, now); got != c.want {
			t.Errorf("%+v: %d points are lost", c, got)
		}
	}
}

func TestHistoryIsNeitherInventedNorDroppedUnasked(t *testing.T) {
	c := newTestCluster(t, 1, 2)
	c.election, c.bucketSeconds = 100*time.Millisecond, 1
	c.adjust = func(o *Options) {
		o.Schedule, o.Settings.TickSchedule = realSchedule, "0 0 29 2 *"
		o.ParseSetting = func(_, value string) (cluster.Settings, error) {
			points, _ := strconv.ParseUint(value, 10, 64)
			return cluster.Settings{HistoryPoints: points, TickSchedule: value}, nil
		}
	}
	c.startAll()
	n := c.nodes["n1"]
	history := func() []Point {
		points, err := answered(t, func() ([]Point, error) { return n.History(Read{Linearizable: true}, []byte("s"), 0, timeparse.Max) })
		if err != nil {
			t.Fatal(err)
		}
		return points
	}
	born := n.document.Newest().Birth.At
	eventually(t, "a second without a tick has passed", func() bool { return n.clock.Now() > born && n.clock.IsCertain() }, func() any { return nil })

	set := n.clock.Now()
	if err := n.Set(cluster.ScheduleKey, "@every 1s", false); err != nil {
		t.Fatal(err)
	}
	eventually(t, "there are two points", func() bool { return len(history()) >= 2 }, func() any { return history() })
	if first := history()[0]; first.At <= set {
		t.Errorf("the schedule was set at %d, and has a point at %d", set, first.At)
	}
	if err := n.Set(cluster.ScheduleKey, "0 0 29 2 *", false); err != nil {
		t.Fatal(err)
	}

	err := n.Set(cluster.HistoryPointsKey, "1", false)
	if refused, ok := errors.AsType[*Refused](err); !ok || refused.Code != errcode.DropsHistory || !strings.Contains(refused.Reason, "keeps only 1:") {
		t.Errorf("a shorter history: %v", err)
	}
	file := n.document.Newest().FileSettings()
	file.HistoryPoints, file.SegmentsMax = 1, 77
	n.TakeFile(file)
	eventually(t, "the file is taken", func() bool { return n.Settings().SegmentsMax == 77 }, func() any { return n.Settings() })
	if n.Settings().HistoryPoints != 400 {
		t.Errorf("the history was shortened without a yes: %+v", n.Settings())
	}

	late := n.clock.Now() + 10
	r, _ := n.shards.Replica(1)
	if _, err := r.Group.Apply(t.Context(), fsm.AppendLateTicks(nil, late, late+5)); err != nil {
		t.Fatal(err)
	}
	c.tick(0, late)
	c.tick(1, late)
	page, err := n.ListSegments(t.Context(), Read{Linearizable: true}, listing.Query{Limit: 1, Detail: listing.Trends})
	if err != nil || !slices.Equal(page.LateTicks, []int64{late}) {
		t.Errorf("one shard was late at %d, and the list has %+v, %v", late, page, err)
	}

	if err := n.Set(cluster.HistoryPointsKey, "1", true); err != nil {
		t.Fatal(err)
	}
	eventually(t, "one point is left", func() bool { return len(history()) == 1 }, func() any { return history() })
}
