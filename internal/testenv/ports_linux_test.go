package testenv

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"testing"
)

// freePair returns the second of two free ports, apart from those of other packages' tests and of another run.
func freePair(t *testing.T) int {
	t.Helper()
	const portFirst, pairs = 11_100, 100
	for i := range pairs {
		if first := portFirst + (os.Getpid()+i)%pairs*2; PortsFree(first, 2) {
			return first + 1
		}
	}
	t.Fatal("no port is free")
	return 0
}

func TestAPortInUseIsNotFree(t *testing.T) {
	port := freePair(t)
	address := fmt.Sprintf("127.0.0.1:%d", port)
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	if PortsFree(port-1, 2) {
		t.Error("free beside a TCP listener")
	}
	_ = tcp.Close()
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	if PortsFree(port-1, 2) {
		t.Error("free beside a UDP listener")
	}
}

func TestAFreePortStaysFreeWhileProcessesStart(t *testing.T) {
	port := freePair(t)
	done := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			err = exec.Command("true").Run()
		}
		done <- err
	}()
	refused := 0
	for len(done) == 0 {
		if !PortsFree(port, 1) {
			refused++
		}
	}
	if err := <-done; err != nil || refused > 0 {
		t.Errorf("the port was taken %d times; starting processes: %v", refused, err)
	}
}
