package manual

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"headcount/bench/local"
)

// A language has an example client.
type language struct {
	block, program, extension string
	trust                     string   // the variable that names a file of authorities
	variables                 []string // for run
}

var languages = []language{{"python", "python3", ".py", "SSL_CERT_FILE", nil}, {"js", "node", ".mjs", "NODE_EXTRA_CA_CERTS", nil}}

// run runs a program that lies beside a copy of the example client, and returns what it prints.
func (l language) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	needPrograms(t, l.program)
	dir := t.TempDir()
	for name, text := range map[string]string{"main": program, "headcount": read(t, "examples/headcount"+l.extension)} {
		if err := os.WriteFile(filepath.Join(dir, name+l.extension), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, l.program, append([]string{"main" + l.extension}, args...)...)
	command.Dir, command.Env = dir, append(environment(), "NODE_NO_WARNINGS=1") // Node.js 18 calls fetch experimental
	command.Env = append(command.Env, l.variables...)
	said, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", l.program, err, said)
	}
	return string(said)
}

// startCluster builds the program and starts three nodes. It returns its options with the program and the port.
func startCluster(t *testing.T, o local.Options) (*local.Cluster, local.Options) {
	t.Parallel()
	o.Dir, o.Port, o.Postgres = t.TempDir(), takePorts(t), cmp.Or(o.Postgres, "none")
	o.Program = filepath.Join(o.Dir, "headcount")
	if said, err := exec.Command("go", "build", "-pgo=off", "-o", o.Program, "headcount").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, said)
	}
	cluster, err := local.Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Stop() })
	return cluster, o
}

// lateAddition has programs that remove a member, and then count after an older and after a newer addition.
var lateAddition = map[string]string{
	"python": `import sys, headcount
h = headcount.Headcount(sys.argv[1:])
h.remove("u", "python/late", 2)
for order in 1.5, "2027-12-28T13:20:00Z":
    print(h.count("python/late", h.add("u", "python/late", "1d", order)))`,
	"js": `import { Headcount } from "./headcount.mjs";
const h = new Headcount(process.argv.slice(2));
await h.remove("u", "js/late", 2);
for (const order of [1.5, "2027-12-28T13:20:00Z"]) console.log(await h.count("js/late", await h.add("u", "js/late", "1d", order)));`,
}

func TestClientsPage(t *testing.T) {
	cluster, o := startCluster(t, local.Options{})
	examples := map[string]example{}
	for _, e := range examplesIn(movePorts(read(t, "docs/CLIENTS.md"), o.Port)) {
		examples[e.language] = e
	}
	runAll := func(state string) {
		for _, l := range languages {
			t.Run(state+"/"+l.block, func(t *testing.T) {
				e, ok := examples[l.block]
				if !ok {
					t.Fatal("docs/CLIENTS.md has no such block")
				}
				if output := l.run(t, e.code); !matches(e.output, output) {
					t.Errorf("docs/CLIENTS.md:%d printed:\n%s\nbut the page says:\n%s", e.line, output, e.output)
				}
			})
		}
	}
	runAll("all nodes up")
	for _, l := range languages {
		t.Run("order/"+l.block, func(t *testing.T) {
			if output := l.run(t, lateAddition[l.block], cluster.URLs()[0]); output != "0\n1\n" {
				t.Errorf("the counts after an older and a newer addition are %q", output)
			}
		})
	}
	if err := cluster.Signal("n1", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := cluster.AwaitEnd(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	runAll("first node killed")
}
