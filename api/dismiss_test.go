package api

import (
	"strings"
	"testing"

	"headcount/node"
)

// Dismiss has a gap to dismiss, and a panic on n2.
func (t *town) Dismiss(code, id string) error {
	if code == "postgres-gap" && id == "" || code == "request-panicked" && id == "n2" {
		return t.nodesErr
	}
	return &node.Refused{Reason: "there is no such finding"}
}

func TestDismiss(t *testing.T) {
	s := serve(t, newTown(), Options{})
	for _, c := range []struct {
		body   string
		status int
		says   string
	}{
		{`{"code":"postgres-gap"}`, 200, `{"status":"dismissed"}`},
		{`{"node":"n2","code":"request-panicked"}`, 200, `{"status":"dismissed"}`},
		{`{"code":"request-panicked","node":"n1"}`, 409, "there is no such finding"},
		{`{"code":"postgres-gap","node":""}`, 400, "node"},
		{`{"code":"postgres-gap","node":null}`, 400, "node"},
		{`{"code":"postgres-gap","id":"n1"}`, 400, "the keys are code and node"},
		{`{"code":"node-down","code":"postgres-gap"}`, 400, "code"},
		{`{"node":"n2"}`, 400, "code"},
		{`{"code":7}`, 400, "code"},
		{`["postgres-gap"]`, 400, "object"},
	} {
		if got := s.do(t, "POST", "/cluster/dismiss", c.body); got.status != c.status || !strings.Contains(got.body, c.says) {
			t.Errorf("%s: %v, want %d and %q", c.body, got, c.status, c.says)
		}
	}
	if want := "status=200 subject=request-panicked@n2"; !strings.Contains(s.log.String(), want) {
		t.Errorf("the audit log lacks %q:\n%s", want, s.log)
	}
}
