package topology

import (
	"context"
	"errors"
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
)

func TestWhichSettingsAreWanted(t *testing.T) {
	type settings = cluster.Settings
	type growth = cluster.Growth
	var (
		none     = settings{}
		plain    = settings{SegmentsMax: 5}
		copying  = settings{OutboxBytesMax: 1, OutboxWindowBytesMax: 2, OutboxWindowSeconds: 3}
		three    = settings{Growth: growth{Replicas: 3}}
		replaces = settings{Growth: growth{Replicas: 3, ReplaceAfterSeconds: 600}}
		unstated = settings{Growth: growth{ReplaceAfterSeconds: 600}}
		bySize   = settings{Growth: growth{Replicas: 3, SplitBytes: 1 << 30}}
		former   = settings{Growth: growth{Replicas: 3, SplitBytes: 128 << 20}}
		auto     = settings{Growth: growth{Replicas: 3, SplitAuto: true}}
		leftOut  = settings{Growth: growth{Replicas: 3, SplitAuto: true, SplitUnstated: true}}
		purges   = settings{PurgeWithinSeconds: 10}
		week     = settings{PurgeWithinSeconds: cluster.PurgeWithinDefault}
	)
	for name, c := range map[string]struct{ have, file, want settings }{
		"a plain setting":                     {none, plain, plain},
		"a file with PostgreSQL":              {none, copying, copying},
		"a file without does not end copying": {copying, none, copying},
		"unstated replicas stay":              {three, unstated, replaces},
		"auto in the file":                    {former, auto, auto},
		"a size in the file":                  {former, bySize, bySize},
		"the former default stays":            {former, leftOut, former},
		"a size that is taken out":            {bySize, leftOut, auto},
		"purges":                              {none, purges, purges},
		"their default stays unstated":        {none, week, none},
		"back to their default":               {purges, week, week},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			s := n.documentWith("n2")
			placeOn(s, "n1", "n2")
			s.Settings = c.have
			must(t, n.Dir.Store(s))
			if n.TakeFile(c.file); n.wantedSettings(c.have) != c.want {
				t.Errorf("it wants %+v", n.wantedSettings(c.have))
			}
			if found := n.Findings(); (len(found) == 1 && found[0].Code == finding.SettingsDiffer) != (c.want != c.have) {
				t.Errorf("it finds %+v", found)
			}
		})
	}
}

func TestTheLeaderReplicatesOnlyWhatChangesInItsFile(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	s := n.documentWith()
	placeOn(s, "n1")
	s.Settings = cluster.Settings{SegmentsMax: 1, HistoryPoints: 1}
	n.lead(s)
	must(t, n.Set(t.Context(), cluster.Setting{Key: "cluster.segments_max", In: cluster.Settings{SegmentsMax: 2}}))
	n.TakeFile(cluster.Settings{SegmentsMax: 1, HistoryPoints: 3})
	n.background(func(ctx context.Context) { n.Lead(ctx) })
	eventually(t, "the file is taken", func() bool { return n.Document.Applied().Settings.HistoryPoints == 3 })
	if got := n.Document.Applied().Settings.SegmentsMax; got != 2 {
		t.Errorf("what an operator has set became %d", got)
	}
}

func TestAScheduleWaitsForNodesOfTheLastRelease(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	s := n.documentWith()
	placeOn(s, "n1")
	s.Version, s.Settings = peers.VersionMin, cluster.Settings{SegmentsMax: 1, TickSchedule: "@daily"}
	n.lead(s)
	err := n.Set(t.Context(), cluster.Setting{Key: cluster.ScheduleKey, In: cluster.Settings{TickSchedule: "@hourly"}})
	if _, ok := errors.AsType[*fault.Refused](err); !ok {
		t.Errorf("setting it gives %v", err)
	}
	n.TakeFile(cluster.Settings{SegmentsMax: 2, TickSchedule: "@hourly"})
	n.replicateFile(t.Context())
	if s := n.Document.Applied(); s.Settings.SegmentsMax != 2 || s.FileSettings().TickSchedule != "@daily" {
		t.Errorf("the file has given %+v", s.Settings)
	}
}
