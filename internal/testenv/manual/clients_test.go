package manual

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv"
	"headcount/pg/pglocal"
)

// A language has an example client.
type language struct{ block, program, extension string }

var (
	python    = language{"python", "python3", ".py"}
	languages = []language{python, {"js", "node", ".mjs"}}
)

// run runs a program that lies beside a copy of the example client, and returns what it prints.
func (l language) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	return l.runWith(t, nil, program, args...)
}

// runWith is run with more variables in the environment.
func (l language) runWith(t *testing.T, variables []string, program string, args ...string) string {
	t.Helper()
	needPrograms(t, l.program)
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"main" + l.extension: program, "headcount" + l.extension: read(t, "examples/headcount"+l.extension)})
	return runIn(t, dir, "env", slices.Concat(variables, []string{l.program, "main" + l.extension}, args)...)
}

// runIn runs a program, which must succeed, and returns what it prints.
func runIn(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, program, args...)
	command.Dir, command.Env = dir, environment()
	said, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, said)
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

// dial returns a patient client of a cluster.
func dial(t *testing.T, cluster *local.Cluster) *client.Client {
	headcount, err := client.New(client.Options{RetriesMax: 20}, cluster.URLs()...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(headcount.Close)
	return headcount
}

func TestClientsPage(t *testing.T) {
	cluster, o := startCluster(t, local.Options{})
	examples := examplesIn(movePorts(read(t, "docs/CLIENTS.md")+read(t, "examples/README.md"), o.Port))
	examples = slices.DeleteFunc(examples, func(e example) bool { return e.output == "" }) // package systemtest runs the servers
	runAll := func(state string) {
		for _, l := range languages {
			t.Run(state+"/"+l.block, func(t *testing.T) {
				own := slices.DeleteFunc(slices.Clone(examples), func(e example) bool { return e.language != l.block })
				if len(own) == 0 {
					t.Fatal("docs/CLIENTS.md has no such block")
				}
				for _, e := range own {
					if output := l.run(t, e.code); !matches(e.output, output) {
						t.Errorf("%s\nprinted:\n%s\nbut the page says:\n%s", e.code, output, e.output)
					}
				}
			})
		}
	}
	runAll("all nodes up")
	if err := cluster.Signal("n1", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := cluster.AwaitEnd(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	runAll("first node killed")
}

func TestPageViewsPage(t *testing.T) {
	testenv.Long(t, "compiles the page's program")
	needPrograms(t, "bash", "curl")
	if _, ok := pglocal.Find(); !ok {
		testenv.Unavailable(t, pglocal.ErrNoPrograms)
	}
	_, o := startCluster(t, local.Options{Postgres: "auto"})
	follow := follower(t, openTerminal(t, o.Port))
	follow(example{code: fmt.Sprintf("cd %q; export PATH=$PWD:$PATH\n", o.Dir)})
	const page = "docs/CLIENTS.md"
	for _, step := range slices.Concat(sectionOf(t, page, "Tagging page views"), sectionOf(t, page, "Rounding expiries")) {
		if step.language == "sh" && !strings.HasPrefix(step.code, "gunicorn ") { // package systemtest runs the server
			follow(example{code: movePorts(step.code, o.Port), output: step.output})
		}
	}

	program := sectionOf(t, page, "Go")[0]
	writeFiles(t, o.Dir, map[string]string{"main.go": movePorts(program.code, o.Port)})
	if output := runIn(t, repository, "go", "run", filepath.Join(o.Dir, "main.go")); !matches(program.output, output) {
		t.Fatalf("the program in Go printed:\n%s\nbut the page says:\n%s", output, program.output)
	}
	follow(example{
		code: movePorts("curl -s 'http://127.0.0.1:8000/segments/count?format=prometheus&consistency=linearizable'\n", o.Port),
		output: `…
headcount_segment_users{segment="cooking"} 100
headcount_segment_users{segment="news"} 1
headcount_segment_users{segment="sports"} 1
`,
	})
}
