package main

import (
	"os"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/internal/testenv"
)

func TestClientsAreMeasuredBesideRedisAndAnotherCheckout(t *testing.T) {
	testenv.Long(t, "starts a cluster, and many interpreters")
	testenv.NeedNodeJS(t)
	for _, library := range []string{"/usr/lib/python3/dist-packages/redis", "/usr/share/nodejs/redis"} {
		if _, err := os.Stat(library); err != nil || peers.RedisMissing() != "" {
			testenv.Unavailable(t, os.ErrNotExist)
		}
	}
	var found clientsReport
	if exit, printed := bench(t, &found, "clients", "--source", "..", "--against", "..", "--runs", "1", "--lookups", "100", "--records", "1000"); exit != exitGood {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	besideRedis := 0
	for _, row := range found.Rows {
		if row.Own.Processor[0] <= 0 || row.Against.Wall[0] <= 0 {
			t.Errorf("%s: %+v and %+v", row.Name, row.Own, row.Against)
		}
		if row.Redis != nil {
			besideRedis++
		}
	}
	if len(found.Rows) != 12 || besideRedis != 6 {
		t.Errorf("%d rows, %d of them beside Redis", len(found.Rows), besideRedis)
	}
}
