package systemtest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// A webhook is added after a user was erased, and somebody then watches another segment.
func TestAWebhookGetsOnlyWhatItAskedFor(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{t: t, database: postgres.NewDatabase(t)}
	s.Cluster = harness.NewCluster(t, 1, harness.Settings{Shards: 1, PostgresURL: s.database})
	n := s.Nodes[0]
	s.StartAll()
	s.WaitReady(n)
	follow.Watch(t, n, "sports")
	s.put("sports", "30d", "erased")
	s.await("DELETE", "/users/erased", "", 200, "")
	s.Kill(n)

	receiver := follow.StartRecorder(t, "sports")
	s.Settings.More = strings.Replace(receiver.Section, `segments: ["sports"], `, "", 1)
	harness.Command(t, "serve", "--check", "--config", s.WriteFile(s.Nodes)).Want(t, 1, "segments: missing")
	s.Settings.More = receiver.Section
	s.Start(n)
	harness.WaitSaying(t, "webhook recorder: delivering", "status", "--url", n.Base)
	follow.Watch(t, n, "patients")
	s.put("patients", "30d", "patient")
	s.put("sports", "30d", "fan")

	var users []string
	harness.Eventually(t, time.Minute, "the webhook", func() error {
		users = nil
		for _, c := range receiver.Changes() {
			users = append(users, c.User)
		}
		if !slices.Contains(users, "fan") {
			return errors.New("the fan is missing")
		}
		return nil
	})
	if len(slices.Compact(users)) != 1 || !receiver.IsReset() {
		t.Errorf("got %v and a reset: %v, want only the fan after a reset", receiver.Changes(), receiver.IsReset())
	}
}
