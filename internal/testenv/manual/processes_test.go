package manual

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv"
)

// Each case of processes.py gives 200 records to a writer in its own way, and ends normally.
func TestPythonInProcessesThreadsAndSignalHandlers(t *testing.T) {
	testenv.Long(t, "starts many interpreters")
	cluster, _ := startCluster(t, local.Options{Nodes: 1})
	headcount, program := dial(t, cluster), read(t, "internal/testenv/manual/testdata/processes.py")
	cases := []string{"fork_in_c", "no_thread", "signals", "interrupts", "threads", "late_thread", "many_pools"}
	for _, method := range []string{"fork", "spawn", "forkserver"} {
		cases = append(cases, "process "+method, "executor "+method, "pool "+method)
	}
	for _, name := range cases {
		t.Run(name, func(t *testing.T) {
			printed := python.run(t, program, slices.Concat(cluster.URLs(), []string{t.Name()}, strings.Fields(name))...)
			count, err := headcount.Count(t.Context(), t.Name(), client.Linearizable())
			if count != 200 || err != nil || printed != "" {
				t.Errorf("%d records are committed (%v), and it printed:\n%s", count, err, printed)
			}
		})
	}
}

func TestPythonKeepsADeadlineWhileANameResolves(t *testing.T) {
	t.Parallel()
	printed := python.run(t, `import socket, threading, headcount
asked = []
socket.getaddrinfo = lambda *_, **__: asked.append(1) or threading.Event().wait()
client = headcount.Headcount(["http://localhost:1"], timeout=3600)
for _ in range(3):
    try:
        client.lookup("u1", within=0.3)
    except headcount.HeadcountError as error:
        print(error)
print(len(asked))`)
	if want := fmt.Sprint(strings.Repeat("http://localhost:1: timed out\n", 3), "1\n"); printed != want {
		t.Errorf("it printed:\n%s", printed)
	}
}
