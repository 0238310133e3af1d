package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/testenv"
)

// Every peer whose program is on this machine, really started, filled and measured.
func TestCompare(t *testing.T) {
	if testing.Short() {
		t.Skip("needs Redis and etcd")
	}
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // as compare does for what is below
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	table := filepath.Join(dir, "compare.md")
	var found compareReport
	exit, printed := bench(t, &found, "compare", "--held", "2000", "--bulk", "100", "--connections", "4", "--duration", "200ms", "--data", dir, "--markdown", table)
	if exit != exitGood {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	for _, p := range peers() {
		single, bulk, missing := found.Single.find(p.name), found.Bulk.find(p.name), p.missing()
		if (single == nil) != (missing != "") || found.LeftOut[p.name] != missing {
			t.Errorf("%s: missing %q, figures %v, left out %q", p.name, missing, single, found.LeftOut)
		}
		if single == nil {
			testenv.LeaveOut(t, p.name, errors.New("it needs "+missing))
			continue
		}
		if len(single.Runs) != 1 || !single.Runs[0].good() || !bulk.Runs[0].good() || bulk.Runs[0].Acknowledged < 100 {
			t.Errorf("%s: %+v, %+v", p.name, single, bulk)
		}
		if at := slices.IndexFunc(found.Held, func(h held) bool { return h.Name == p.name }); (at < 0) != (p.copies == 0) || at >= 0 && found.Held[at].MemoryBytes <= 0 {
			t.Errorf("%s: what it takes to hold memberships: %+v", p.name, found.Held)
		}
		if !strings.Contains(printed, "| "+p.name+" ") {
			t.Errorf("the table lacks %s:\n%s", p.name, printed)
		}
	}
	if written, err := os.ReadFile(table); err != nil || !strings.Contains(printed, string(written)) {
		t.Errorf("the Markdown file is not what was printed (%v)", err)
	}
	if left, err := filepath.Glob(filepath.Join(dir, "bench-*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %q (%v)", left, err)
	}
}

func TestCompareRefusesOptions(t *testing.T) {
	for _, args := range [][]string{
		{"--only", "mysql"},
		{"--only", "redis,"},
		{"--bulk", "1"},
		{"--held", "-1"},
		{"--runs", "0"},
		{"--connections", "0"},
		{"--connections", "100000"},
		{"--duration", "1ms"},
		{"more"},
		{"--workload", "night"},
		{"--repeats", "10"},
		{"--workload", "day", "--only", "etcd"},
		{"--workload", "day", "--only", "against"},
		{"--workload", "day", "--scale", "0"},
		{"--workload", "day", "--repeats", "0"},
		{"--workload", "day", "--repeats-set", "write.timeout=1s"},
	} {
		var errs bytes.Buffer
		if exit := run(t.Context(), append([]string{"compare"}, args...), &errs, &errs); exit != exitUsage || errs.Len() == 0 {
			t.Errorf("%q: exit status %d, %s", args, exit, errs.String())
		}
	}
}

// What a sender does not know to be acknowledged is not counted as if it were.
func TestRefusedWritesAreNotCounted(t *testing.T) {
	batch := []membership{{user: 1}, {user: 2}, {user: 3}}
	for name, peer := range map[string]func(*testing.T) sender{"redis": refusingRedis, "etcd": refusingEtcd} {
		t.Run(name, func(t *testing.T) {
			s, tally := peer(t), newTally()
			defer s.close()
			s.send(batch, time.Now(), tally)
			s.send(batch, time.Now(), tally)
			f := tally.figures(time.Second)
			want := map[string]uint64{"redis": 2 + 3, "etcd": 3}[name]
			if f.Acknowledged != want || f.good() {
				t.Errorf("%d acknowledged, want %d, and trouble to be told: %+v", f.Acknowledged, want, f)
			}
		})
	}
}

// refusingRedis refuses one of the first three commands.
func refusingRedis(t *testing.T) sender {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		commands := 0
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			if lines.Text() != "ZADD" {
				continue
			}
			if commands++; commands == 2 {
				fmt.Fprint(conn, "-OOM command not allowed\r\n")
			} else {
				fmt.Fprint(conn, ":1\r\n")
			}
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	t.Cleanup(cancel)
	s, err := redisServer{Port: listener.Addr().(*net.TCPAddr).Port}.opener(addToSegment, nil)(ctx, 0, workload{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// refusingEtcd refuses the first request.
func refusingEtcd(t *testing.T) sender {
	requests := 0
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		switch requests++; requests {
		case 1: // without a body: in the header
			w.Header().Set("Grpc-Status", "8")
			w.Header().Set("Grpc-Message", "etcdserver: mvcc: database space exceeded")
		default:
			w.Header().Set("Trailer", "Grpc-Status")
			_, _ = w.Write(make([]byte, 5))
			w.Header().Set("Grpc-Status", "0")
		}
	}))
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	server.Config.Protocols = protocols
	server.Start()
	t.Cleanup(server.Close)
	client := &http.Client{Transport: &http.Transport{Protocols: protocols}}
	t.Cleanup(client.CloseIdleConnections)
	return etcdSender{t.Context(), client, server.URL}
}

// The messages of etcd, as its protocol has them.
func TestEtcdRequests(t *testing.T) {
	one := membership{user: 7, segment: 3, expiry: 1_800_000_000}
	put := "\x0a\x05s3/u7\x12\x0a1800000000"
	if path, got := etcdRequest([]membership{one}); path != "/etcdserverpb.KV/Put" || string(got) != "\x00\x00\x00\x00\x13"+put {
		t.Errorf("put: %s %q", path, got)
	}
	// A key that comes twice is sent once.
	if path, got := etcdRequest([]membership{one, one}); path != "/etcdserverpb.KV/Txn" || string(got) != "\x00\x00\x00\x00\x17\x12\x15\x12\x13"+put {
		t.Errorf("transaction: %s %q", path, got)
	}
}

func TestDistinctKeepsTheLatestExpiry(t *testing.T) {
	got := distinct([]membership{{2, 1, 5}, {1, 1, 5}, {1, 1, 9}, {1, 1, 7}, {1, 2, 3}})
	if want := []membership{{1, 1, 9}, {1, 2, 3}, {2, 1, 5}}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
