package topology

import (
	"context"
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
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
	const unheard = -1
	for name, c := range map[string]struct {
		have, file settings
		version    int // of the other node
		want       settings
	}{
		"what every version knows":            {none, plain, unheard, plain},
		"a file with PostgreSQL":              {none, copying, unheard, copying},
		"no copy begins before the upgrade":   {none, copying, peers.VersionChecks - 1, none},
		"a file without does not end copying": {copying, none, peers.Version, copying},
		"a placement before all know it":      {none, replaces, peers.VersionPlacement - 1, none},
		"a placement while a node is away":    {none, replaces, unheard, none},
		"a placement once all know it":        {none, replaces, peers.VersionPlacement, replaces},
		"no placement without replicas":       {none, unstated, peers.Version, none},
		"unstated replicas stay":              {three, unstated, unheard, replaces},
		"auto before all know it":             {bySize, auto, peers.VersionPreparedSplits - 1, bySize},
		"a size before all know auto":         {former, bySize, peers.VersionPreparedSplits - 1, bySize},
		"auto once all know it":               {former, auto, peers.VersionPreparedSplits, auto},
		"the former default stays":            {former, leftOut, peers.Version, former},
		"a size that is taken out":            {bySize, leftOut, peers.Version, auto},
		"purges before all know them":         {none, purges, peers.VersionPurges - 1, none},
		"purges once all know them":           {none, purges, peers.VersionPurges, purges},
		"their default stays unstated":        {none, week, peers.Version, none},
		"purges in use while a node is away":  {purges, week, unheard, week},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			s := n.documentWith("n2")
			if c.have.Replicas > 0 {
				placeOn(s, "n1", "n2")
			}
			if s.Settings = c.have; c.want == copying {
				s.Version = peers.VersionChecks
			}
			must(t, n.Dir.Store(s))
			if c.version != unheard {
				n.hear("n2", c.version)
			}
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
