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

	"headcount/internal/testenv"
	"headcount/systemtest/internal/disk"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
)

// The faults of TestChaos are real: packets and unsynced data are gone, a full disk is full.
func TestHarnessFaultsHappen(t *testing.T) {
	inside, err := harness.InNamespaces(t)
	if err != nil {
		testenv.Unavailable(t, err)
	} else if !inside {
		return
	}
	network, err := netns.New(t)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := network.AddHost(); err != nil {
			t.Fatal(err)
		}
	}
	first, second := network.Hosts[1], network.Hosts[2]
	var listener net.Listener
	second.Enter(func() { listener, err = net.Listen("tcp", second.Address+":8000") })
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
		first.Enter(func() { connection, err = net.DialTimeout("tcp", listener.Addr().String(), 500*time.Millisecond) })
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
	for _, direction := range [][2]*netns.Host{{first, second}, {second, first}} {
		if err := reach(); err != nil {
			t.Fatal(err)
		}
		network.Set(direction[0], direction[1], netns.Cut)
		if reach() == nil {
			t.Errorf("packets pass a link that is cut from %s to %s", direction[0].Address, direction[1].Address)
		}
		network.Heal()
	}
	network.Set(first, second, netns.Link{LossPercent: 20, Delay: 100 * time.Millisecond})
	began := time.Now()
	harness.Eventually(t, 20*time.Second, "a connection over a bad link", reach)
	if took := time.Since(began); took < 200*time.Millisecond {
		t.Errorf("a connection and its end took %v over a link with a delay of 100ms", took)
	}
	testDisk(t)
}

func testDisk(t *testing.T) {
	d, err := disk.New(t, filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		testenv.Unavailable(t, err)
	}
	path := filepath.Join(d.Dir, "file")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(file, "synced")
	if err := file.Sync(); err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(file, ", not synced")
	if err := d.LosePower(func() { file.Close() }); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadFile(path); err != nil || string(left) != "synced" {
		t.Errorf("after a power loss the file has %q, %v", left, err)
	}
	free, err := d.Fill()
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
	did, err := disk.Damage(d.Dir, rand.New(rand.NewPCG(1, 1)))
	t.Log(did, err)
}
