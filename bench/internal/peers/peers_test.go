package peers

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"headcount/bench/internal/drive"
)

// What a sender does not know to be acknowledged is not counted as if it were.
func TestRefusedWritesAreNotCounted(t *testing.T) {
	batch := []drive.Membership{{User: 1}, {User: 2}, {User: 3}}
	for name, peer := range map[string]func(*testing.T) drive.Sender{"redis": refusingRedis, "etcd": refusingEtcd} {
		t.Run(name, func(t *testing.T) {
			s, tally := peer(t), drive.NewTally()
			defer s.Close()
			s.Send(batch, time.Now(), tally)
			s.Send(batch, time.Now(), tally)
			f := tally.Figures(time.Second)
			want := map[string]uint64{"redis": 2 + 3, "etcd": 3}[name]
			if f.Acknowledged != want || f.Good() {
				t.Errorf("%d acknowledged, want %d, and trouble to be told: %+v", f.Acknowledged, want, f)
			}
		})
	}
}

// refusingRedis refuses one of the first three commands.
func refusingRedis(t *testing.T) drive.Sender {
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
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	s, err := Redis{Port: listener.Addr().(*net.TCPAddr).Port}.Opener(AddToSegment, nil)(ctx, 0, drive.Workload{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// refusingEtcd refuses the first request.
func refusingEtcd(t *testing.T) drive.Sender {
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
	one := drive.Membership{User: 7, Segment: 3, Expiry: 1_800_000_000}
	put := "\x0a\x05s3/u7\x12\x0a1800000000"
	if path, got := etcdRequest([]drive.Membership{one}); path != "/etcdserverpb.KV/Put" || string(got) != "\x00\x00\x00\x00\x13"+put {
		t.Errorf("put: %s %q", path, got)
	}
	// A key that comes twice is sent once.
	if path, got := etcdRequest([]drive.Membership{one, one}); path != "/etcdserverpb.KV/Txn" || string(got) != "\x00\x00\x00\x00\x17\x12\x15\x12\x13"+put {
		t.Errorf("transaction: %s %q", path, got)
	}
}

func TestDistinctKeepsTheLatestExpiry(t *testing.T) {
	got := distinct([]drive.Membership{{User: 2, Segment: 1, Expiry: 5}, {User: 1, Segment: 1, Expiry: 5}, {User: 1, Segment: 1, Expiry: 9}, {User: 1, Segment: 1, Expiry: 7}, {User: 1, Segment: 2, Expiry: 3}})
	if want := []drive.Membership{{User: 1, Segment: 1, Expiry: 9}, {User: 1, Segment: 2, Expiry: 3}, {User: 2, Segment: 1, Expiry: 5}}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
