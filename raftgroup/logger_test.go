package raftgroup

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
)

func TestRaftsErrorsGetTheLevelOfTheirMeaning(t *testing.T) {
	var log syncBuffer
	logger := raftLogger(slog.New(slog.NewTextHandler(&log, nil))).Named("shard-0")
	for _, c := range []struct {
		message string
		err     error
		want    string // "": nothing is logged
	}{
		{"failed to heartbeat to", errors.New("connection refused"), ""},
		{"failed to make requestVote RPC", errors.New("EOF"), ""},
		{"failed to install snapshot", errors.New("i/o timeout"), "WARN"},
		{"failed to appendEntries to", fmt.Errorf("read: %w", net.ErrClosed), ""},
		{"peer has newer term, stopping replication", nil, ""},
		{"failed to decode incoming command", raft.ErrTransportShutdown, ""},
		{"failed to decode incoming command", errors.New("unknown rpc type 77"), "ERROR"},
		{"failed to get log", raft.ErrLogNotFound, ""},
		{"failed to get log", errors.New("input/output error"), "ERROR"},
		{"failed to persist vote", errors.New("no space left on device"), "ERROR"},
	} {
		log.Reset()
		logger = logger.Named("x") // or it would be a repetition
		logger.Error(c.message, "peer", "n2", "error", c.err)
		got := log.String()
		if c.want == "" && got != "" || c.want != "" && (!strings.Contains(got, "level="+c.want) || !strings.Contains(got, c.message)) {
			t.Errorf("%s: %v is logged as %q, want level %q", c.message, c.err, got, c.want)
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

func TestOnlyAnElectionAfterALostLeaderIsAWarning(t *testing.T) {
	var log syncBuffer
	logger := raftLogger(slog.New(slog.NewTextHandler(&log, nil))).Named("shard-0")
	for _, leader := range []string{"", "n2"} {
		logger.Warn("heartbeat timeout reached, starting election", "last-leader-addr", raft.ServerAddress(leader), "last-leader-id", raft.ServerID(leader))
		if warned := strings.Contains(log.String(), "level=WARN"); warned != (leader != "") {
			t.Errorf("after the leader %q, the log has %q", leader, log.String())
		}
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
