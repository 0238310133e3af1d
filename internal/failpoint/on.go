//go:build failpoints

package failpoint

import (
	"fmt"
	"io"
	"net"
	"os"
)

// Reach says that this node has taken a step in the Raft group of that name. It writes its process ID, the step
// and the group as a line to the socket of [SocketVariable], and waits until the test closes the connection.
func Reach(step Step, group string) {
	test, err := net.Dial("unix", os.Getenv(SocketVariable))
	if err != nil {
		return // no step is armed
	}
	// An error means that the test has closed the connection.
	_, _ = fmt.Fprintln(test, os.Getpid(), step, group)
	_, _ = io.Copy(io.Discard, test)
	_ = test.Close()
}

// PanicIfAsked stands for a bug in a handler: it panics if the query of the request is [PanicQuery].
func PanicIfAsked(query []byte) {
	if string(query) == PanicQuery {
		panic("a test has asked for it")
	}
}
