package systemtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// The segments that a prefix hides are not reported as different.
func TestVerifyRefusesATokenThatSeesOnlyAPart(t *testing.T) {
	harness.ParallelLight(t)
	database, tokens := postgres.NewDatabase(t), filepath.Join(t.TempDir(), "certs", "tokens.yml")
	token := func(args ...string) []string {
		made := harness.Command(t, append([]string{"token", "new", "--role", "read,write,monitor", "--add-to", tokens}, args...)...)
		return []string{"HEADCOUNT_TOKEN=" + strings.TrimSpace(made.Stdout)}
	}
	whole, part := token(), token("--prefix", "v")
	c := harness.NewCluster(t, 1, harness.Settings{PostgresURL: database, More: fmt.Sprintf("security: {tokens_file: %q}\n", tokens)})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	base := c.Nodes[0].Base
	harness.CommandWith(t, whole, "put", "u1", "vip", "--url", base).Want(t, 0, "created")
	harness.CommandWith(t, part, "verify", "--url", base, "--dsn", database).Want(t, 0, "1 equal")
	harness.CommandWith(t, whole, "put", "u1", "news", "--url", base).Want(t, 0, "created")
	harness.CommandWith(t, part, "verify", "--url", base, "--dsn", database).Want(t, 2, "use a token without a prefix")
}
