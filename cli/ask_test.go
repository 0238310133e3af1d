package cli

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"headcount/client/clienttest"
)

func TestAskTheCluster(t *testing.T) {
	t.Setenv(urlVariable, clienttest.New(t).URL)
	for _, c := range []struct {
		args   string
		status int
		says   string
	}{
		{"put u1 sports --expires-at 2099-12-28T13:20:00Z", exitOK, "created\n"},
		{"put u2 sports --expires-in 30d", exitOK, "created\n"},
		{"put u1 news --expires-at 4070908800", exitOK, "created\n"},
		{"put u1 news", exitOK, "unchanged\n"},
		{"count sports", exitOK, "2\n"},
		{"count sports --local", exitOK, "2\n"},
		{"count", exitOK, "SEGMENT  USERS\nsports   2\nnews     1\n"},
		{"get u1", exitOK, "SEGMENT  EXPIRES\nnews     2099-01-01T00:00:00Z\nsports   2099-12-28T13:20:00Z\n"},
		{"rm u1 news", exitOK, "deleted\n"},
		{"rm u1", exitUsage, "nobody was erased, because --suppress is missing"},
		{"rm u1 --suppress soon", exitUsage, "; nobody was erased"},
		{"rm u1 --suppress none", exitOK, "erased\n"},
		{"rm u1 sports", exitOK, "absent\n"},
		{"count sports", exitOK, "1\n"},
		{"leave n9", exitFailed, "not in the cluster"},
		{"put u1", exitUsage, "SEGMENT is missing"},
		{"put u1 sports --expires-in soon", exitUsage, "write it like 30d"},
		{"put u1 sports --expires-at 2099-12-28", exitUsage, "has no offset"},
		{"segments --since 2027-01-04T10:00", exitUsage, "has no offset"},
		{"segments --since 7", exitUsage, "such as 7d"},
		{"segments --since 7d --counts", exitUsage, "either --counts or --since"},
		{"history sports --prefix s", exitUsage, "leave out the segment"},
		{"history --format json", exitUsage, "say csv, spreadsheet or ndjson"},
		{"put u1 sports --expires-in 1d --expires-at 2099-12-28", exitUsage, "not both"},
		{"count --url 127.0.0.1", exitUsage, "is not a base URL"},
	} {
		var out bytes.Buffer
		status := Main(t.Context(), strings.Fields(c.args), &out, &out)
		if status != c.status || (status == exitOK && out.String() != c.says) || !strings.Contains(out.String(), c.says) {
			t.Errorf("headcount %s: status %d, %q; want %d and %q", c.args, status, out.String(), c.status, c.says)
		}
	}
}

func TestStatusHasAllOfTheReply(t *testing.T) {
	t.Setenv(urlVariable, clienttest.New(t).URL)
	var out bytes.Buffer
	if status := Main(t.Context(), []string{"status", "--json"}, &out, &out); status != exitOK {
		t.Fatalf("status %d: %s", status, out.String())
	}
	var reply struct {
		Cluster struct{ AddedLater bool }
	}
	if err := json.Unmarshal(out.Bytes(), &reply); err != nil || !reply.Cluster.AddedLater {
		t.Errorf("a field that the client does not know is missing: %v in\n%s", err, out.String())
	}
}
