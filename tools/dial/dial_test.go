package dial_test

import (
	"net"
	"strings"
	"testing"

	"headcount/client"
	"headcount/tools/dial"
)

// nobody returns the URL of a port on which nobody listens any more.
func nobody(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return "http://" + listener.Addr().String()
}

func TestNothingAnswers(t *testing.T) {
	url := nobody(t) + "," + nobody(t)
	headcount, err := dial.Credentials{}.Dial(url, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	_, err = headcount.Cluster(t.Context())
	if err == nil || !strings.Contains(err.Error(), "connection refused") || strings.Contains(err.Error(), "\n") {
		t.Errorf("error %q: want the reason in one line", err)
	}
}
