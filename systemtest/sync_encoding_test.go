package systemtest

import (
	"net/url"
	"testing"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// WIN1252 has Š before Å, and UTF-8 after Ö.
func TestASyncDoesNotDependOnTheOrderOfIDs(t *testing.T) {
	harness.ParallelLight(t)
	other := postgres.NewDatabase(t)
	address, err := url.Parse(other)
	if err != nil {
		t.Fatal(err)
	}
	address.Path += "_win1252"
	postgres.Execute(t, other, `CREATE DATABASE `+address.Path[1:]+` TEMPLATE template0 ENCODING WIN1252 LC_COLLATE 'C' LC_CTYPE 'C'`)
	c := harness.NewCluster(t, 1, harness.Settings{PostgresURL: address.String(), More: follow.Allowed})
	c.StartAll()
	s := &site{Cluster: c, t: t} // without a watch, which needs UTF8
	ids := []string{"ann", "Šime", "Åse", "Émile", "Özlem"}
	s.put("buyers", "30d", ids...)
	s.run("saved", "put", "all", "buyers").Want(t, 0, "saved")
	s.run("saved", "sync", "all", "--to", "vip").Want(t, 0, "5 now")
	s.awaitMembers(ids...)
}
