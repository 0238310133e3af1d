package systemtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// The segments that a prefix hides are not reported as different.
func TestVerifyRefusesATokenThatSeesOnlyAPart(t *testing.T) {
	parallelLight(t)
	database, tokens := newDatabase(t), filepath.Join(t.TempDir(), "certs", "tokens.yml")
	token := func(args ...string) []string {
		made := runTool(t, append([]string{"token", "new", "--role", "read,write,monitor", "--add-to", tokens}, args...)...)
		return []string{"HEADCOUNT_TOKEN=" + strings.TrimSpace(made.stdout)}
	}
	whole, part := token(), token("--prefix", "v")
	c := newCluster(t, 1, settings{postgresURL: database, more: fmt.Sprintf("security: {tokens_file: %q}\n", tokens)})
	c.startAll()
	c.waitReady(c.nodes...)
	base := c.nodes[0].base
	runToolWith(t, whole, "put", "u1", "vip", "--url", base).want(t, 0, "created")
	runToolWith(t, part, "verify", "--url", base, "--dsn", database).want(t, 0, "1 equal")
	runToolWith(t, whole, "put", "u1", "news", "--url", base).want(t, 0, "created")
	runToolWith(t, part, "verify", "--url", base, "--dsn", database).want(t, 2, "use a token without a prefix")
}
