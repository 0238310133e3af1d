package main

import (
	"strings"
	"testing"

	"headcount/client"
	"headcount/internal/testenv"
)

func TestElectionsAreCounted(t *testing.T) {
	shard := func(leader string, term uint64) client.ShardStatus {
		return client.ShardStatus{Leader: leader, Term: term, Voters: []string{"n1", "n2", "n3"}}
	}
	type shards = map[int]client.ShardStatus
	before := leaders{"n1", shards{0: shard("n1", 2), 1: shard("n2", 2)}}
	for what, c := range map[string]struct {
		now  leaders
		want uint64
	}{
		"nothing has changed":        {before, 0},
		"a planned transfer":         {leaders{"n1", shards{0: shard("n1", 2), 1: shard("n1", 3)}}, 0},
		"a new shard":                {leaders{"n1", shards{0: shard("n1", 2), 1: shard("n2", 2), 2: shard("n3", 2)}}, 0},
		"an election, and back":      {leaders{"n1", shards{0: shard("n1", 4), 1: shard("n2", 2)}}, 2},
		"elections in two shards":    {leaders{"n1", shards{0: shard("n2", 3), 1: shard("n3", 3)}}, 2},
		"an election is under way":   {leaders{"n1", shards{0: shard("n1", 2)}}, 1},
		"another leads the document": {leaders{"n2", before.shards}, 1},
	} {
		if got := c.now.electionsSince(before); got != c.want {
			t.Errorf("%s: %d elections, want %d", what, got, c.want)
		}
	}
}

func TestTLSIsMeasuredBesideAnEmptyHandlerWithTLS(t *testing.T) {
	testenv.Long(t, "builds the program and starts clusters")
	exit, printed, found := benchLoad(t, "--secure", "tls", "--nodes", "1", "--data", t.TempDir())
	if exit != exitGood || len(found.Results) != 4 {
		t.Fatalf("exit status %d, %d results:\n%s", exit, len(found.Results), printed)
	}
	for _, sign := range []string{"tls / plain", "empty, tls / empty", "plain / empty", "tls / empty, tls", "tls: elections in each run: 0\n"} {
		if !strings.Contains(printed, sign) {
			t.Errorf("%q is missing in:\n%s", sign, printed)
		}
	}
}
