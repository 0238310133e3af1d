package peers

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/local"
)

// Etcd is three nodes, each a process, with a key for each membership: segment and
// user are the key, and the expiry is its value.
func Etcd() Peer {
	return Peer{
		Name: "etcd", Durability: "synced by two of three", Copies: 3,
		Missing: func() string { return programMissing("etcd", "etcd-server") },
		Start: func(ctx context.Context, o Setup) (*drive.Service, error) {
			commands, endpoints := etcdCommands(o)
			clients := make([]*http.Client, len(endpoints))
			for i := range clients {
				// One connection to each node is what etcd's own client has: the senders'
				// requests are streams of it.
				transport := &http.Transport{Protocols: new(http.Protocols)}
				transport.Protocols.SetUnencryptedHTTP2(true)
				clients[i] = &http.Client{Transport: transport, Timeout: o.Timeout}
			}
			open := func(ctx context.Context, number int, _ drive.Workload) (drive.Sender, error) {
				at := number % len(endpoints)
				return etcdSender{ctx, clients[at], endpoints[at]}, nil
			}
			return drive.StartPrograms(ctx, open, commands...)
		},
	}
}

// EtcdLeader returns which of the nodes that were started with a setup leads, from 0.
func EtcdLeader(o Setup) (int, error) {
	_, endpoints := etcdCommands(o)
	for i, endpoint := range endpoints {
		node := drive.NewConnection(strings.TrimPrefix(endpoint, "http://"), drive.Workload{}, drive.ReplyTimeout)
		err := node.Get("/metrics")
		node.Close()
		if err != nil {
			return 0, err
		}
		if bytes.Contains(node.Reply.Body(), []byte("\netcd_server_is_leader 1\n")) {
			return i, nil
		}
	}
	return 0, errors.New("no node of etcd says that it leads")
}

// etcdCommands are the command lines of the nodes, and where they take requests.
func etcdCommands(o Setup) (commands [][]string, endpoints []string) {
	var peers, members []string
	for i := range local.Nodes {
		endpoints = append(endpoints, fmt.Sprint("http://127.0.0.1:", o.Nodes.Port+i))
		peers = append(peers, fmt.Sprint("http://127.0.0.1:", o.Nodes.Port+10+i))
		members = append(members, fmt.Sprintf("n%d=%s", i, peers[i]))
	}
	for i := range local.Nodes {
		commands = append(commands, []string{
			"etcd", "--name", fmt.Sprintf("n%d", i), "--data-dir", filepath.Join(o.Dir, fmt.Sprintf("n%d", i)),
			"--listen-client-urls", endpoints[i], "--advertise-client-urls", endpoints[i],
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
			"--initial-cluster", strings.Join(members, ","), "--initial-cluster-state", "new",
			"--max-txn-ops", fmt.Sprint(max(o.Bulk, 128)), "--quota-backend-bytes", fmt.Sprint(8 << 30),
			"--logger", "zap", "--log-level", "error",
		})
	}
	return commands, endpoints
}

// etcdSender puts a key, or many in a transaction, over gRPC, of which a request without streams
// is a POST over HTTP/2 (grpc.io, "gRPC over HTTP2"); so no other client is needed. The messages
// come from etcd's rpc.proto.
type etcdSender struct {
	ctx      context.Context
	client   *http.Client
	endpoint string
}

// etcdRequest is the path and the message: a PutRequest, or a TxnRequest of many. Every part is
// shorter than 128 bytes, so that its length is one byte.
func etcdRequest(batch []drive.Membership) (path string, message []byte) {
	field := func(tag byte, text string) string { return string([]byte{tag, byte(len(text))}) + text }
	path = "/etcdserverpb.KV/Put"
	var body []byte
	for _, m := range distinct(batch) { // etcd refuses a transaction with a key twice
		put := field(0x0a, fmt.Sprintf("s%d/u%d", m.Segment, m.User)) + field(0x12, fmt.Sprint(m.Expiry)) // key, value
		if len(batch) > 1 {
			path = "/etcdserverpb.KV/Txn"
			put = field(0x12, field(0x12, put)) // success: request_put
		}
		body = append(body, put...)
	}
	// The message is not compressed; its length.
	return path, append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
}

func (s etcdSender) Send(batch []drive.Membership, due time.Time, t *drive.Tally) (pause time.Duration) {
	return t.Count(s.call(etcdRequest(batch)), due, len(batch))
}

func (s etcdSender) call(path string, message []byte) error {
	request, err := http.NewRequestWithContext(s.ctx, http.MethodPost, s.endpoint+path, bytes.NewReader(message))
	if err != nil {
		return err
	}
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	reply, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if _, err := io.Copy(io.Discard, reply.Body); err != nil {
		return err
	}
	said := reply.Trailer // known now that the body has ended
	if said.Get("Grpc-Status") == "" {
		said = reply.Header // there was no body
	}
	if status := said.Get("Grpc-Status"); status != "0" {
		return fmt.Errorf("gRPC status %q: %s", status, said.Get("Grpc-Message"))
	}
	return nil
}

func (s etcdSender) Close() {} // the connections stay
