package systemtest

import (
	"regexp"
	"testing"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestThePartitioningRecipeKeepsUsersPublished(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("vip", "30d", "ann")
	s.awaitMembers("ann")
	postgres.Execute(t, s.database, `CREATE PUBLICATION members FOR TABLE users; CREATE PUBLICATION more FOR TABLE users, quarantine`)
	recipe := regexp.MustCompile("(?s)### Partitioning.*?```sql\n(.*?)```").FindStringSubmatch(harness.ReadText(t, "../docs/POSTGRES.md"))[1]
	postgres.Execute(t, s.database, recipe)
	harness.Command(t, "migrate", "up", "--dsn", s.database).Want(t, 0, "")
	if n := postgres.Number(t, s.database, `SELECT count(*) FROM pg_publication_tables WHERE tablename = 'users'`); n != 2 {
		t.Errorf("%d of 2 publications have the table", n)
	}
	s.put("vip", "30d", "bob")
	s.awaitMembers("ann", "bob")
}
