package raftgroup

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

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
		{"failed to heartbeat to", errors.New("connection refused"), "WARN"},
		{"failed to make requestVote RPC", errors.New("EOF"), "WARN"},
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
