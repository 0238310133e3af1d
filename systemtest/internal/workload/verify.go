//go:build linux

package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/systemtest/internal/harness"
)

// usersSampled is how many users of the model are compared on every node.
const usersSampled = 200

// Verify compares every given node with the model, the replicas with each other,
// and PostgreSQL with the model. databaseURL is empty where the cluster has none.
func Verify(t testing.TB, nodes []*harness.Node, want Model, bucketSeconds int64, databaseURL string) {
	t.Helper()
	if len(want) == 0 {
		t.Fatal("the model is empty: nothing would be compared")
	}
	VerifySettled(t, nodes, databaseURL != "")
	for _, n := range nodes {
		if len(nodes) > 3 { // for its mirrors
			harness.Eventually(t, 20*time.Second, "a linearizable read", func() error {
				return harness.Get(t.Context(), n.Base+"/segments/count?consistency=linearizable", new(any))
			})
		}
		if err := CompareCounts(n, want); err != nil {
			t.Errorf("%s: %v", n.ID, err)
		}
	}
	sample := SampleUsers(want, usersSampled)
	for _, n := range nodes {
		if err := compareUsers(n, sample, want, bucketSeconds); err != nil {
			t.Errorf("%s: %v", n.ID, err)
		}
	}
	if databaseURL != "" {
		verifyTable(t, databaseURL, want)
	}
}

// VerifySettled waits until every shard's replicas on the nodes are at one index
// and, when there is a database, everything is in it. Two digests at one index
// that differ fail at once.
func VerifySettled(t testing.TB, nodes []*harness.Node, withOutbox bool) {
	t.Helper()
	harness.Eventually(t, time.Minute, "replicas reaching one index and emptying the outbox", func() error {
		views := make([]harness.ClusterView, len(nodes))
		for i, n := range nodes {
			view, err := harness.GetCluster(context.Background(), n.Base)
			if err != nil {
				return err
			}
			if view.AnsweredBy != n.ID {
				t.Fatalf("GET /cluster of %s says it was answered by %q", n.ID, view.AnsweredBy)
			}
			views[i] = view
		}
		unsettled, broken := compareReplicas(views, withOutbox)
		if broken != nil {
			t.Fatal(broken)
		}
		return unsettled
	})
}

// compareReplicas says what has yet to settle, and what can never be right.
func compareReplicas(views []harness.ClusterView, withOutbox bool) (unsettled, broken error) {
	shards := views[0].Shards
	if len(shards) == 0 {
		return errors.New("no shard is listed"), nil
	}
	for i, shard := range shards {
		var first harness.ReplicaView
		for _, view := range views {
			if len(view.Shards) != len(shards) || view.Shards[i].Shard != shard.Shard {
				return fmt.Errorf("%s lists other shards than %s", view.AnsweredBy, views[0].AnsweredBy), nil
			}
			if withOutbox && view.Shards[i].OutboxRows != 0 {
				unsettled = fmt.Errorf("%s has %d rows of shard %d in the outbox", view.AnsweredBy, view.Shards[i].OutboxRows, shard.Shard)
			}
			if shard.Voters != nil && !slices.Contains(shard.Voters, view.AnsweredBy) {
				continue
			}
			replica, ok := view.Own(i)
			if !ok {
				return fmt.Errorf("%s lists no replica of its own of shard %d", view.AnsweredBy, shard.Shard), nil
			}
			switch {
			case replica.Index == 0 || replica.Digest == "":
				unsettled = fmt.Errorf("%s names no index or digest of shard %d", view.AnsweredBy, shard.Shard)
			case first.Index == 0:
				first = replica
			case replica.Index != first.Index:
				unsettled = fmt.Errorf("shard %d is at index %d on %s and %d on %s",
					shard.Shard, first.Index, first.Node, replica.Index, replica.Node)
			case replica.Digest != first.Digest:
				return nil, fmt.Errorf("shard %d at index %d has digest %s on %s and %s on %s",
					shard.Shard, first.Index, first.Digest, first.Node, replica.Digest, replica.Node)
			case replica.Memberships != first.Memberships:
				return nil, fmt.Errorf("shard %d at index %d has %d memberships on %s and %d on %s",
					shard.Shard, first.Index, first.Memberships, first.Node, replica.Memberships, replica.Node)
			}
		}
	}
	return unsettled, nil
}

// CompareCounts wants a node's counts equal to the model's, in their order.
func CompareCounts(n *harness.Node, want Model) error {
	got, err := harness.GetCounts(context.Background(), n.Base)
	if err != nil {
		return err
	}
	// A segment that nobody is left in may be listed with 0, or not at all.
	got = slices.DeleteFunc(got, func(c harness.SegmentCount) bool {
		return c.UsersCount == 0 || strings.HasPrefix(c.Title, historyPrefix)
	})
	if wanted := want.Counts(time.Now()); !slices.Equal(got, wanted) {
		return fmt.Errorf("GET /segments/count: %v, want %v", got, wanted)
	}
	for _, count := range got {
		single, err := harness.GetCount(context.Background(), n.Base, count.Title)
		if err != nil {
			return err
		}
		if single != count.UsersCount {
			return fmt.Errorf("GET /segments/%s/count: %d, want %d", count.Title, single, count.UsersCount)
		}
	}
	return nil
}

// SampleUsers picks n users of the model at random.
func SampleUsers(m Model, n int) []string {
	seen := map[string]bool{}
	var users []string
	for key := range m {
		if !seen[key.ID] {
			seen[key.ID] = true
			users = append(users, key.ID)
		}
	}
	slices.Sort(users)
	rand.Shuffle(len(users), func(i, j int) { users[i], users[j] = users[j], users[i] })
	return users[:min(n, len(users))]
}

// compareUsers wants the users' live memberships on a node equal to the model's,
// expiries rounded up to the end of their bucket.
func compareUsers(n *harness.Node, users []string, want Model, bucketSeconds int64) error {
	now := time.Now().Unix()
	expected := map[string]map[string]int64{}
	for _, id := range users {
		expected[id] = map[string]int64{}
	}
	for key, expiry := range want {
		if of, sampled := expected[key.ID]; sampled && expiry > now {
			of[key.Segment] = BucketOf(expiry, bucketSeconds)
		}
	}
	for _, id := range users {
		got, err := harness.GetMemberships(context.Background(), n.Base, id)
		if err != nil {
			return err
		}
		if err := SameMap(got, expected[id]); err != nil {
			return fmt.Errorf("GET /users/%s: %w", id, err)
		}
	}
	return nil
}

// verifyTable wants PostgreSQL's rows equal to the model, past expiries too.
func verifyTable(t testing.TB, databaseURL string, want Model) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	got, err := ReadTable(ctx, databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	maps.DeleteFunc(got, func(key Membership, _ int64) bool { return strings.HasPrefix(key.ID, historyPrefix) })
	if err := SameMap(got, want); err != nil {
		t.Errorf("the users table in PostgreSQL: %v", err)
	}
}

// SameMap says how got differs from want, with the first few differences.
func SameMap[K comparable](got, want map[K]int64) error {
	const shown = 5
	var differences []error
	note := func(format string, args ...any) {
		differences = append(differences, fmt.Errorf(format, args...))
	}
	for key, value := range want {
		if found, ok := got[key]; !ok {
			note("%v is missing, want %d", key, value)
		} else if found != value {
			note("%v is %d, want %d", key, found, value)
		}
	}
	for key, value := range got {
		if _, ok := want[key]; !ok {
			note("%v is %d, want none", key, value)
		}
	}
	if len(differences) == 0 {
		return nil
	}
	return fmt.Errorf("%d differences between %d found and %d wanted: %w", len(differences), len(got), len(want),
		errors.Join(differences[:min(shown, len(differences))]...))
}

// ReadTable returns the users table as a model.
func ReadTable(ctx context.Context, databaseURL string) (Model, error) {
	connection, err := pgx.Connect(ctx, databaseURL)
	if err != nil {
		return nil, fmt.Errorf("connecting to PostgreSQL: %w", err)
	}
	defer func() { _ = connection.Close(ctx) }()
	rows, err := connection.Query(ctx, "select id, segment, expired_segment from users")
	if err != nil {
		return nil, fmt.Errorf("reading the users table: %w", err)
	}
	table := Model{}
	var key Membership
	var expiry time.Time
	_, err = pgx.ForEachRow(rows, []any{&key.ID, &key.Segment, &expiry}, func() error {
		table[key] = expiry.Unix()
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading the users table: %w", err)
	}
	return table, nil
}
