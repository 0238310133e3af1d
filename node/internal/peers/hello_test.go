package peers

import (
	"slices"
	"testing"

	"headcount/cluster"
	"headcount/node/internal/datadir"
	"headcount/node/internal/life"
)

func TestHelloSaysWhetherANodeIsInACluster(t *testing.T) {
	asker, n := start(t, "n1", t.TempDir()), start(t, "n2", t.TempDir()).serve()
	for _, step := range []struct {
		name               string
		do                 func()
		incarnation, known string
	}{
		{"empty", func() {}, "", ""},
		{"with data that it has not read", func() { must(t, n.Dir.Remember(ClusterGroup)) }, NotLoaded, ""},
		{"in a cluster without the asker", func() { n.apply(documentOf("n2")) }, "first", ""},
		{"in one with the asker", func() { n.apply(documentOf("n1", "n2")) }, "first", "of n1"},
	} {
		step.do()
		h, err := asker.Greet(t.Context(), n.Self.Peer)
		if err != nil || h.ID != "n2" || h.Version != Version || h.Incarnation != step.incarnation || h.Known != step.known {
			t.Errorf("%s: %+v, %v", step.name, h, err)
		}
	}
}

func TestANodeThatStartsAnswersOnlyHello(t *testing.T) {
	asker, n := start(t, "n1", t.TempDir()), start(t, "n2", t.TempDir())
	n.Transport.ServeRequests()
	for phase, refusal := range []string{life.Registering: "is starting", life.Opening: "is starting", life.Healing: "is starting", life.Seeking: ""} {
		n.Life.Enter(life.Phase(phase), nil)
		_, err := asker.Greet(t.Context(), n.Self.Peer)
		must(t, err)
		if _, err := asker.Transport.Call(t.Context(), n.Self.Peer, KindReport, mustJSON(asker.own())); !says(err, refusal) {
			t.Errorf("a report in phase %d: %v", phase, err)
		}
	}
}

func TestANodeIsSilentUnlessItAnswersNowWithItsData(t *testing.T) {
	n1, n2 := startPair(t)
	expect := func(when string, want ...string) {
		t.Helper()
		if got := n1.Silent(t.Context(), []string{"n1", "n2"}); !slices.Equal(got, want) {
			t.Errorf("%s, %v are silent", when, got)
		}
	}
	n1.ask("n2")
	expect("while both run")
	n2.stop()
	expect("once n2 has stopped", "n2")
	empty := start(t, "n2", t.TempDir()).serve()
	n1.NoteAddress(cluster.Node{ID: "n2", Instance: n2.Dir.Instance, Peer: empty.Self.Peer})
	expect("when n2 is back with an empty disk", "n2")
}

func TestWhereANodeIsReached(t *testing.T) {
	n := start(t, "n1", t.TempDir())
	n.Founders = []Addresses{{ID: "n2", Peer: "of the file"}}
	instance := datadir.NewInstance()
	document := func(peer string) func() {
		return func() {
			s := documentOf("n1")
			s.Nodes["n2"] = cluster.Node{ID: "n2", Instance: instance, Peer: peer}
			n.apply(s)
		}
	}
	says := func(instance, peer string) func() {
		return func() { n.NoteAddress(cluster.Node{ID: "n2", Instance: instance, Peer: peer}) }
	}
	for i, step := range []struct {
		do   func()
		want string
	}{
		{func() {}, "of the file"},
		{document("first"), "first"},
		{says(datadir.NewInstance(), "another disk's"), "first"},
		{says(instance, "moved"), "moved"},
		{says(instance, "first"), "first"},
		{says(instance, "moved"), "moved"},
		{document("later"), "later"},
		{document("first"), "first"},
	} {
		step.do()
		if got, err := n.Address("n2"); got != step.want || err != nil {
			t.Errorf("step %d: %q, %v", i, got, err)
		}
	}
	if got, err := n.Address("n3"); err == nil {
		t.Errorf("an unknown node is at %q", got)
	}
}
