package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
)

// TestMain lets the test binary be what a load starts as its empty handlers.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == peers.EmptyCommand {
		main()
	}
	// With the profile, building headcount would compile every package a second time.
	if err := os.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -pgo=off"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// testPort is the first port of what these tests start, one after the other: above those of other
// packages' tests, below those that the system gives to outgoing connections, and mostly another
// one for each test process.
var testPort = 31_100 + os.Getpid()%13*120

// secondPort is the first port of a cluster that runs beside the one at testPort.
var secondPort = testPort + 60

// bench runs a command and returns its exit status and what it printed. The figures that it wrote
// are read into the report; nil: none are to be.
func bench(t *testing.T, found report.Report, args ...string) (exit int, printed string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "figures.json")
	args = append(args, "--json", file, "--port", strconv.Itoa(testPort))
	var out, errs bytes.Buffer
	exit = run(t.Context(), args, &out, &errs)
	if document, err := os.ReadFile(file); err == nil && found != nil {
		if err := json.Unmarshal(document, found); err != nil {
			t.Fatal(err)
		}
	}
	return exit, out.String() + errs.String()
}

// serve serves all paths but /readyz until the test ends.
func serve(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			handler(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server
}
