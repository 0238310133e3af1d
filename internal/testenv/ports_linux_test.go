package testenv

import (
	"fmt"
	"net"
	"os/exec"
	"testing"
)

// port is apart from those of other packages' tests.
const port = 11_200

func TestAPortInUseIsNotFree(t *testing.T) {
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
