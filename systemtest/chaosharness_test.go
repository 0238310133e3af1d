package systemtest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// The faults of TestChaos are real: packets and unsynced data are gone, a full disk is full.
func TestHarnessFaultsHappen(t *testing.T) {
	inside, err := inNamespaces(t)
	if err != nil {
		unavailable(t, err)
	} else if !inside {
		return
	}
	network, err := newNetwork(t)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := network.addHost(); err != nil {
			t.Fatal(err)
		}
	}
	first, second := network.hosts[1], network.hosts[2]
	var listener net.Listener
	second.enter(func() { listener, err = net.Listen("tcp", second.address+":8000") })
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			connection.Write([]byte("hello"))
			connection.Close()
		}
	}()
	reach := func() error {
		var connection net.Conn
		var err error
		first.enter(func() { connection, err = net.DialTimeout("tcp", listener.Addr().String(), 500*time.Millisecond) })
		if err != nil {
			return err
		}
		defer connection.Close()
		said, err := io.ReadAll(connection)
		if err == nil && string(said) != "hello" {
			err = fmt.Errorf("got %q", said)
		}
		return err
	}
	for _, direction := range [][2]*host{{first, second}, {second, first}} {
		if err := reach(); err != nil {
			t.Fatal(err)
		}
		network.set(direction[0], direction[1], cut)
		if reach() == nil {
			t.Errorf("packets pass a link that is cut from %s to %s", direction[0].address, direction[1].address)
		}
		network.heal()
	}
	network.set(first, second, link{lossPercent: 20, delay: 100 * time.Millisecond})
	began := time.Now()
	eventually(t, 20*time.Second, "a connection over a bad link", reach)
	if took := time.Since(began); took < 200*time.Millisecond {
		t.Errorf("a connection and its end took %v over a link with a delay of 100ms", took)
	}
	testDisk(t)
}

func testDisk(t *testing.T) {
	d, err := newDisk(t, filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		unavailable(t, err)
	}
	path := filepath.Join(d.dir, "file")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(file, "synced")
	if err := file.Sync(); err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(file, ", not synced")
	if err := d.losePower(func() { file.Close() }); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadFile(path); err != nil || string(left) != "synced" {
		t.Errorf("after a power loss the file has %q, %v", left, err)
	}
	free, err := d.fill()
	if err != nil {
		t.Fatal(err)
	}
	if os.WriteFile(path, make([]byte, 8192), 0o644) == nil {
		t.Error("a full disk takes more")
	}
	if err := free(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, make([]byte, 8192), 0o644); err != nil {
		t.Error(err)
	}
	did, err := damage(d.dir, rand.New(rand.NewPCG(1, 1)))
	t.Log(did, err)
}

func TestHarnessJudgesHistories(t *testing.T) {
	put := action{method: "POST", expiry: 3}
	read := action{method: "GET"}
	written, nothing := held{3, 0}, held{}
	for _, h := range []struct {
		name string
		want bool
		then []porcupine.Operation
	}{
		{"a read after a write sees it", true, []porcupine.Operation{{Input: read, Call: 3, Output: written, Return: 4}}},
		{"a read after a write misses it", false, []porcupine.Operation{{Input: read, Call: 3, Output: nothing, Return: 4}}},
		{"a read beside a write misses it", true, []porcupine.Operation{{Input: read, Call: 1, Output: nothing, Return: 4}}},
		{"a repeated write is new again", false, []porcupine.Operation{{Input: put, Call: 3, Output: "created", Return: 4}}},
		{"a deletion of unknown outcome comes late", true, []porcupine.Operation{
			{Input: action{method: "DELETE", segment: -1}, Call: 3, Return: 100},
			{Input: read, Call: 5, Output: written, Return: 6},
			{Input: read, Call: 7, Output: nothing, Return: 8},
		}},
	} {
		done := append(h.then, porcupine.Operation{Input: put, Call: 0, Output: "created", Return: 2})
		if got := porcupine.CheckOperations(historyModel, done); got != h.want {
			t.Errorf("%s: %v, want %v", h.name, got, h.want)
		}
	}
}
