package cli

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/internal/config"
	"headcount/internal/testenv"
)

// These tests have ports of their own, apart from those of other packages' tests.
const portFirst, ports = 11_500, 500

// The ports follow each other, since one that was handed out is still free until its node starts.
var (
	portOffset = rand.IntN(ports)
	portsTried atomic.Int32
)

// freeAddress returns an address whose port nobody has, below the range from which connections take theirs.
func freeAddress(t *testing.T) string {
	t.Helper()
	for range 100 {
		if port := portFirst + (portOffset+int(portsTried.Add(1)))%ports; testenv.PortsFree(port, 1) {
			return fmt.Sprint("127.0.0.1:", port)
		}
	}
	t.Fatal("no port is free")
	return ""
}

// serveWith runs a cluster of one node until the test ends, points the commands at it, and imports a CSV.
func serveWith(t *testing.T, memberships string) {
	t.Helper()
	dir, web := t.TempDir(), freeAddress(t)
	t.Setenv(config.PostgresURLEnv, "")
	t.Setenv(urlVariable, "http://"+web)
	file, csv := filepath.Join(dir, "cluster.yml"), filepath.Join(dir, "memberships.csv")
	for path, text := range map[string]string{
		csv: memberships,
		file: fmt.Sprintf("cluster: {shards: 2}\nhttp: {stop_delay: 0s}\nnodes:\n  - {id: n1, http: %q, peer: %q, gossip: %q, data: %q}\n",
			web, freeAddress(t), freeAddress(t), filepath.Join(dir, "n1")),
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	running, ended := context.WithCancel(context.Background())
	go func() {
		defer ended()
		Main(t.Context(), []string{"serve", "--config", file, "--node", "n1"}, t.Output(), t.Output())
	}()
	t.Cleanup(func() { <-running.Done() })
	for _, args := range [][]string{{"healthcheck", "--wait", "1m", "http://" + web + "/readyz"}, {"import", "--expires-in", "30d", csv}} {
		if status := Main(running, args, t.Output(), t.Output()); status != exitOK {
			t.Fatalf("headcount %s: status %d", args, status)
		}
	}
}

func TestAudiencesAndLookupsOfARealNode(t *testing.T) {
	csv := "id,segment\nann,sports\nbob,sports\ncem,sports\nbob,New York\ndee,New York\neve,New York\nbob,optout\neve,optout\n"
	for i := range 130 {
		csv += fmt.Sprintf("k%d,r%[1]d\n", i)
	}
	serveWith(t, csv)
	expiry := time.Now().Add(60 * 24 * time.Hour).Truncate(time.Hour).UTC()
	later, between := expiry.Format(time.RFC3339), fmt.Sprint(expiry.Unix()-86400)
	for _, c := range []struct {
		args        string // separated by |
		status      int
		out, errors string
	}{
		{`audience|(sports or "New York") and not optout`, exitOK, "3\n", ""},
		{"audience|sports AND NOT optuot", exitOK, "3\n", `the segment "optuot" has no members`},
		{"rank|sports", exitOK, "SEGMENT   USERS  SHARE\nNew York  1      33.3%\noptout    1      33.3%\n", ""},
		{"rank|optout|--limit|1|--local", exitOK, "SEGMENT   USERS  SHARE\nNew York  2      100.0%\n", ""},
		{"count|--prefix|r12|--limit|3", exitOK, "SEGMENT  USERS\nr12      1\nr120     1\nr121     1\n", ""},
		{"count|--prefix|r12|--after|r128", exitOK, "SEGMENT  USERS\nr129     1\n", ""},
		{"count|--limit|1", exitOK, "SEGMENT   USERS\nNew York  3\n", ""},
		{"put|ann|sports|--expires-at|" + later, exitOK, "renewed\n", ""},
		{"put|fay|news|--expires-at|" + later, exitOK, "created\n", ""},
		{"audience|sports OR optout|--at|" + between, exitOK, "1\n", `"optout" has no members at that time`},
		{"count|sports|--at|" + between, exitOK, "1\n", ""},
		{"count|--at|40d", exitOK, "SEGMENT  USERS\nnews     1\nsports   1\n", ""},
		{"count|--at|2027", exitUsage, "", "--at"},
		{
			"segments|--search|R12|--sort|title|--order|desc|--offset|1|--limit|2", exitOK,
			"SEGMENT  USERS  CHANGE  EXPIRING\nr128     1      -       0\nr127     1      -       0\n", "8 more follow: give --offset 3",
		},
		{"overlap|sports|optout", exitOK, "SEGMENT  USERS\nsports   3\noptout   2\n\nin all  1\nin any  4\n", ""},
		{"get|ann|sports", exitOK, later + "\n", ""},
		{"get|ann|optout", exitOK, "absent\n", ""},
		{"lookup|fay|nobody|ann", exitOK, "ID   SEGMENT  EXPIRES\nfay  news     " + later + "\nann  sports   " + later + "\n", `"nobody" is in no segment`},
		{"audience|sports|AND|optout", exitUsage, "", "single quotes"},
		{"audience|NOT optout", exitUsage, "", "none of its segments"},
		{"audience|sports && optout", exitUsage, "", "(at character 8)"},
		{"audience|sports|--at|soon", exitUsage, "", "--at"},
		{"audience|sports|--at|2020-01-01T00:00:00Z", exitFailed, "", "at is in the past"},
		{"rank|sports|--limit|0", exitUsage, "", "give 1 or more"},
		{"count|sports|--prefix|s", exitUsage, "", "leave out the segment"},
		{"members|a|--format|xml", exitUsage, "", "say csv"},
		{"members|a|--format|csv|--json", exitUsage, "", "not both"},
		{"members|a|--format|csv|--limit|1", exitUsage, "", "leave out --limit"},
		{"changes|--newest|--follow", exitUsage, "", "cannot be combined with --newest"},
		{"changes|--format|csv|--cursor-file|cursor", exitUsage, "", "or CSV"},
		{"changes|--format|csv|--limit|1", exitUsage, "", "or CSV"},
		{"lookup", exitUsage, "", "ID is missing"},
	} {
		var out, errs bytes.Buffer
		status := Main(t.Context(), strings.Split(c.args, "|"), &out, &errs)
		if status != c.status || out.String() != c.out || !strings.Contains(errs.String(), c.errors) || c.errors == "" && errs.Len() > 0 {
			t.Errorf("headcount %s: status %d, %q, errors %q; want %d, %q and %q", c.args, status, &out, &errs, c.status, c.out, c.errors)
		}
	}
}
