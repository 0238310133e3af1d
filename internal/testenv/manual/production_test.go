package manual

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"headcount/internal/testenv"
	"headcount/pg/pglocal"
)

const nobody = 65534

// The hosts are directories and loopback addresses: see testdata/hosts.sh. PostgreSQL has no TLS.
func TestProduction(t *testing.T) {
	testenv.Long(t, "needs Prometheus")
	if runtime.GOOS != "linux" {
		t.Skip("the package is for Linux")
	}
	t.Parallel()
	needPrograms(t, "bash", "curl", "psql", "prometheus", "setpriv")
	above, page, _ := strings.Cut(read(t, "docs/OPERATIONS.md"), "\n## A production cluster\n")
	page, _, _ = strings.Cut(page, "\n## ")
	page = strings.Repeat("\n", strings.Count(above, "\n")+2) + page // so that the examples keep their line numbers
	if steps := len(regexp.MustCompile(`(?m)^### \d`).FindAllString(page, -1)); steps != 6 {
		t.Fatalf("the page promises six steps, and has %d", steps)
	}
	port := takePorts(t)
	terminal, dir, user := openAsUser(t, port)
	database := startPostgres(t, terminal)
	page = strings.NewReplacer(
		"10.0.0.", "127.0.0.", "db.example.com:5432", database, "sslmode=verify-full", "sslmode=disable",
		"/mnt/backups", dir+"/backups", "-o headcount", "-o "+user, "-R headcount:", "-R "+user,
	).Replace(movePorts(page, port))

	for _, step := range examplesIn(page) {
		switch where, _, _ := strings.Cut(step.code, "\n"); where {
		case "# on your machine", "# on the database's host":
			terminal.expect(t, step)
		case "# on each host":
			for i := 1; i <= 3; i++ {
				host := fmt.Sprintf("%s/127.0.0.%d", dir, i)
				there := strings.NewReplacer("/etc/headcount", host+"/etc/headcount")
				// The page says that the warning of a low limit depends on the shell.
				commands := strings.Replace(there.Replace(step.code), "$HEADCOUNT_NODE'", "$HEADCOUNT_NODE' 2>&1 | sed '/may open only/d'", 1)
				code := fmt.Sprintf("mkdir -p %s; cd %[1]s\n%scd \"$OLDPWD\"\n", host, commands)
				terminal.expect(t, example{line: step.line, code: code, output: there.Replace(step.output)})
			}
		case "rule_files:":
			terminal.expect(t, example{line: step.line, output: "HeadcountFinding\n", code: fmt.Sprintf(`
mkdir -p ../prometheus/headcount; cp prometheus.token certs/ca.crt ../alerts.yml ../prometheus/headcount
echo '%s' >../prometheus/prometheus.yml
prometheus --config.file ../prometheus/prometheus.yml --storage.tsdb.path ../prometheus/data --web.listen-address %s >/dev/null 2>&1 &
has() { until curl -sG %[2]s/api/v1/query --data-urlencode "query=$1" | grep -q value; do kill -0 $!; sleep 0.2; done; }
has 'count(up == 1) == 3'
has 'headcount_backup_timestamp_seconds > 0'
curl -s %[2]s/api/v1/rules | grep -o HeadcountFinding
`, strings.Replace(step.code, "15s", "1s", 1), loopback(port+30))})
		default:
			t.Fatalf("docs/OPERATIONS.md:%d does not say where it runs", step.line)
		}
	}
	terminal.expect(t, example{output: "created\n401\n", code: `
HEADCOUNT_TOKEN=$(cat app.token) headcount put u2 trial
curl -s -o /dev/null -w '%{http_code}\n' --cacert certs/ca.crt ${HEADCOUNT_URL%%,*}/segments/count
headcount backup verify ../backups/headcount/* >/dev/null
find ../127.* -name ca.key
`})
}

func (s *terminal) expect(t *testing.T, step example) {
	t.Helper()
	if output, err := s.run(step.code); err != nil || !matches(step.output, output) {
		t.Fatalf("docs/OPERATIONS.md:%d:\n%s\nprinted (error: %v):\n%s\nbut the page says:\n%s", step.line, step.code, err, output, step.output)
	}
}

// openAsUser returns a terminal of a user who is not root, that user's number, and a directory with what the package has.
func openAsUser(t *testing.T, port int) (s *terminal, dir, user string) {
	dir, err := os.MkdirTemp("", "headcount-manual-") // that user cannot reach t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	prepare := exec.Command("sh", "-ec", `go build -o "$0/bin/headcount" .; cp -R deploy/package deploy/alerts.yml internal/testenv/manual/testdata/hosts.sh "$0"`, dir)
	prepare.Dir = repository
	if output, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	s, uid := openTerminal(t, port), os.Geteuid()
	s.screen = filepath.Join(dir, "screen")
	if uid == 0 {
		uid = nobody
		fmt.Fprintf(s.keys, "chown -R %d %s\nexec setpriv --reuid %[1]d --regid %[1]d --clear-groups --pdeathsig keep bash -e\n", uid, dir)
		fmt.Fprintln(s.keys, `trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT`)
	}
	s.expect(t, example{output: fmt.Sprintln(uid), code: fmt.Sprintf("hosts=%s; cd $hosts; export HOME=$hosts PATH=$hosts/bin:$PATH no_proxy='*'; . ./hosts.sh; id -u\n", dir)})
	return s, dir, strconv.Itoa(uid)
}

// startPostgres returns the address of a server without the role headcount, and gives the terminal its superuser.
func startPostgres(t *testing.T, s *terminal) string {
	server, err := pglocal.Start(t.Context(), pglocal.Options{Dir: t.TempDir()})
	if err != nil {
		testenv.Unavailable(t, err)
	}
	t.Cleanup(server.Stop)
	address, err := url.Parse(server.URL())
	if err != nil {
		t.Fatal(err)
	}
	s.expect(t, example{code: fmt.Sprintf(`
superuser='%s'; psql -qc "CREATE ROLE boss SUPERUSER LOGIN PASSWORD 'boss'"
superuser=postgres://boss:boss@%s/postgres; psql -qc 'ALTER ROLE headcount RENAME TO first'
`, address, address.Host)})
	return address.Host
}
