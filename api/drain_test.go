package api

import (
	"fmt"
	"strings"
	"testing"

	"headcount/node"
)

// SetDrained knows n2. For any other node, its error tells what was asked.
func (t *town) SetDrained(id string, drained bool) error {
	if id == "n2" {
		return t.nodesErr
	}
	return &node.NotFound{Reason: fmt.Sprintf("no node %s to set to %t", id, drained)}
}

func TestDrain(t *testing.T) {
	s := serve(t, newTown(), Options{})
	for _, c := range []struct {
		path, body string
		status     int
		says       string
	}{
		{"/cluster/drain", `{"id":"n2"}`, 200, `{"status":"drained"}`},
		{"/cluster/undrain", `{"id":"n2"}`, 200, `{"status":"undrained"}`},
		{"/cluster/drain", `{"id":"n9"}`, 404, "no node n9 to set to true"},
		{"/cluster/undrain", `{"id":"n9"}`, 404, "no node n9 to set to false"},
		{"/cluster/drain", `{"id":""}`, 400, "id is empty"},
		{"/cluster/drain", `{"id":"n2","drained":false}`, 400, "the only key is id"},
		{"/cluster/undrain", `{}`, 400, "id"},
	} {
		if got := s.do(t, "POST", c.path, c.body); got.status != c.status || !strings.Contains(got.body, c.says) {
			t.Errorf("%s %s: %v, want %d and %q", c.path, c.body, got, c.status, c.says)
		}
	}
	for _, want := range []string{"action=drain", "action=undrain", "status=200 subject=n2"} {
		if !strings.Contains(s.log.String(), want) {
			t.Errorf("the audit log lacks %q:\n%s", want, s.log)
		}
	}
}
