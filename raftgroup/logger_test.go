package raftgroup

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"headcount/internal/testenv"
)

func TestTheLevelOfASingleMessage(t *testing.T) {
	for _, c := range []struct {
		of    func(*slog.Logger) hclog.Logger
		level hclog.Level
		want  string
	}{
		{raftLogger, hclog.Info, "DEBUG"},
		{raftLogger, hclog.Warn, "DEBUG"},
		{raftLogger, hclog.Error, "INFO"},
		{partsLogger, hclog.Info, "DEBUG"},
		{partsLogger, hclog.Warn, "WARN"},
		{partsLogger, hclog.Error, "ERROR"},
	} {
		var log syncBuffer
		logger := c.of(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))).Named("shard-0")
		for _, level := range []string{c.want, "DEBUG"} { // the second is a repetition
			log.Reset()
			logger.Log(c.level, "trouble", "peer", "n2")
			if want := "level=" + level + ` msg="raft.shard-0: trouble" raft.peer=n2`; !strings.Contains(log.String(), want) {
				t.Errorf("%v is logged as %q, want %q", c.level, log.String(), want)
			}
		}
	}
}

func TestRoutineTroubleIsAWarningOnlyIfItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log syncBuffer
		logger := raftLogger(slog.New(slog.NewTextHandler(&log, nil))).Named("shard-0")
		wantWarnings := func(want int, outage time.Duration) {
			t.Helper()
			log.Reset()
			for began := time.Now(); time.Since(began) < outage; time.Sleep(time.Second) {
				logger.Error("failed to heartbeat to", "peer", "n2", "error", "connection refused")
			}
			if got := strings.Count(log.String(), "level=WARN"); got != want {
				t.Errorf("%d warnings in an outage of %v, want %d:\n%s", got, outage, want, log.String())
			}
			time.Sleep(2 * endedAfter)
		}
		wantWarnings(0, lastingAfter/2)
		wantWarnings(2, lastingAfter+repeatAfter+repeatAfter/2)
		wantWarnings(0, lastingAfter/2)
	})
}

func TestASilentLeaderIsAWarning(t *testing.T) {
	t.Parallel()
	var log syncBuffer
	g := startReplicasLogging(t, 3, slog.New(slog.NewTextHandler(&log, nil)))
	leader := g.awaitLeader()
	leader.mustApply(t, "x")
	g.awaitSame(0)
	must(t, leader.raft.Shutdown().Error())
	want := regexp.MustCompile(`level=WARN msg="the leader is silent.* leader=` + leader.options.Node)
	for began := time.Now(); !want.MatchString(log.String()); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 10*time.Second {
			t.Fatalf("the log lacks %s:\n%s", want, log.String())
		}
	}
}

func TestASnapshotThatRaftPutsOffIsNoFailure(t *testing.T) {
	t.Parallel()
	var log syncBuffer
	g := startReplicasLogging(t, 1, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	r := g.awaitLeader()
	r.mustApply(t, "x")
	must(t, r.raft.AddNonvoter("absent", "absent", 0, 0).Error())
	for range lastingTimes {
		r.snapshot(t.Context())
	}
	if text := log.String(); r.snapshots.Covered() != 0 || strings.Contains(text, "level=ERROR") || strings.Count(text, "failed to take snapshot") > 2 {
		t.Errorf("a snapshot covers %d, and the log has:\n%s", r.snapshots.Covered(), text)
	}
	r.mustApply(t, "y")
	r.snapshot(t.Context())
	if r.snapshots.Covered() != r.LastIndex() {
		t.Errorf("after another entry, a snapshot covers %d of %d", r.snapshots.Covered(), r.LastIndex())
	}
}

// Whoever watches the log for errors sees none when a leader stops and comes back.
func TestAStopAndANewLeaderAreNoErrors(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var log syncBuffer
	g := startReplicasLogging(t, 3, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})))
	for range 2 {
		g.all[0].mustApply(t, "x")
		id := g.all[0].options.Node
		g.all[0].close(t)
		g.all = g.all[1:]
		g.awaitLeader().mustApply(t, "y")
		g.all = append(g.all, g.start(id))
		g.awaitSame(0)
	}
	if text := log.String(); text != "" {
		t.Errorf("logged as errors:\n%s", text)
	}
}
