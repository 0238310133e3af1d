package main

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/internal/testenv"
	"headcount/pg/pglocal"
)

// A real cluster with a real PostgreSQL, whose leader is killed meanwhile.
func TestCheckFindsEverythingAcknowledged(t *testing.T) {
	testenv.Long(t, "builds the program and waits for elections")
	t.Parallel()
	database, err := pglocal.Start(t.Context(), pglocal.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer database.Stop()
	nodes := local.Options{Dir: t.TempDir(), Port: secondPort, Postgres: database.URL()}
	if _, err := nodes.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	cluster, err := local.Start(t.Context(), nodes)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := cluster.Stop(); err != nil {
			t.Error(err)
		}
	}()
	leader, err := cluster.AwaitSteady(t.Context(), 100*time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	for _, bulk := range []string{"0", "100"} {
		restarted := make(chan error, 1)
		go func() {
			time.Sleep(time.Second)
			if err := cluster.Signal(leader, syscall.SIGKILL); err != nil {
				restarted <- err
				return
			}
			_, err := cluster.Restart(t.Context(), leader, restartDelay)
			restarted <- err
		}()
		var found checkReport
		exit, printed := bench(t, &found, "check", "--url", strings.Join(cluster.URLs(), ","), "--dsn", database.URL(), "--duration", "5s", "--connections", "8",
			"--rate", "500", "--users", "5000", "--segments", "20", "--lookups", "200", "--bulk", bulk)
		if err := <-restarted; err != nil {
			t.Fatal(err)
		}
		if exit != exitGood {
			t.Fatalf("bulk %s: exit status %d:\n%s", bulk, exit, printed)
		}
		if len(found.Verdicts) != local.Nodes+2 || found.Load.Acknowledged < 100 {
			t.Errorf("bulk %s: %s", bulk, printed)
		}
		for _, v := range found.Verdicts {
			if v.Compared == 0 {
				t.Errorf("bulk %s: nothing was compared: %+v", bulk, v)
			}
		}
		if leader, err = cluster.AwaitSteady(t.Context(), 100*time.Millisecond); err != nil { // the leader is back
			t.Fatal(err)
		}
	}
}

// A cluster that acknowledges and forgets.
func TestCheckFindsWhatIsMissing(t *testing.T) {
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			fmt.Fprint(w, `{"status":"created"}`)
		case r.URL.Path == "/cluster":
			fmt.Fprint(w, `{"cluster":{"bucketWidthSeconds":60}}`)
		case strings.HasPrefix(r.URL.Path, "/users/"):
			fmt.Fprint(w, `{"ID":"u","segments":[]}`)
		default:
			fmt.Fprint(w, `[]`)
		}
	})
	exit, printed := bench(t, nil, "check", "--url", server.URL, "--duration", "1s", "--connections", "2", "--users", "10", "--segments", "3", "--lookups", "10")
	if exit != exitFailed || !strings.Contains(printed, "and must have") || !strings.Contains(printed, "and must be until") {
		t.Errorf("exit status %d:\n%s", exit, printed)
	}
}

func TestCheckRefusesOptions(t *testing.T) {
	for _, args := range [][]string{
		{"--url", "http://127.0.0.1:1", "--duration", "2h"},
		{"--url", "http://127.0.0.1:1", "--lookups", "-1"},
		{"--url", "http://127.0.0.1:1", "--patience", "-1s"},
		{"--url", "http://127.0.0.1:1", "--users", "0"},
		{"--url", "http://127.0.0.1:1", "more"},
	} {
		var errs bytes.Buffer
		if exit := run(t.Context(), append([]string{"check"}, args...), &errs, &errs); exit != exitUsage || errs.Len() == 0 {
			t.Errorf("%q: exit status %d, %s", args, exit, errs.String())
		}
	}
}
