//go:build linux

package postgres

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"headcount/systemtest/internal/harness"
)

// OldServer is what becomes of a server after a switchover.
type OldServer int

// The old server gets no more changes in any case.
const (
	Gone OldServer = iota
	ReadOnly
	AsStandby
)

// BehindAName restarts the server behind a relay at its address. Like a name in DNS, the relay decides only where new
// connections go.
//
// switchOver moves the database to a new server without a loss, calls whileStale, and only then changes the name.
func (o *Own) BehindAName() (switchOver func(old OldServer, whileStale func())) {
	var target atomic.Int64
	o.Stop()
	name := o.port
	o.port = harness.FreePorts(o.t, 2)
	target.Store(int64(o.port))
	o.Start()
	o.relay(name, &target)

	return func(old OldServer, whileStale func()) {
		dir := filepath.Join(Dir(o.t), "new")
		o.Stop()
		run(o.t, "cp", "-a", o.dir, dir)
		switch data := filepath.Join(o.dir, "data"); old {
		case ReadOnly:
			harness.WriteText(o.t, "default_transaction_read_only = on\n", data, "postgresql.auto.conf")
		case AsStandby:
			if err := os.WriteFile(filepath.Join(data, "standby.signal"), nil, 0o644); err != nil {
				o.t.Fatal(err)
			}
		}
		if old != Gone {
			o.t.Cleanup(Start(o.t, o.dir, o.port).Stop)
		}
		o.dir, o.port = dir, o.port+1
		o.Start()
		o.t.Cleanup(o.Server.Stop) // before its directory goes
		whileStale()
		target.Store(int64(o.port))
	}
}

// relay connects those who come to a port with the port that target has then, until the test ends.
func (o *Own) relay(port int, target *atomic.Int64) {
	listener, err := net.Listen("tcp", harness.Loopback(port))
	if err != nil {
		o.t.Fatal(err)
	}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(conn, harness.Loopback(int(target.Load())))
		}
	})
	o.t.Cleanup(func() {
		_ = listener.Close()
		accepting.Wait()
	})
}

// forward returns when either side closes its connection.
func forward(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}
