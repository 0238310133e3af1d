package cli

import (
	"bytes"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"

	"headcount/client"
	"headcount/client/clienttest"
)

func TestCheckSetsTheExitStatus(t *testing.T) {
	server := clienttest.New(t)
	t.Setenv(urlVariable, server.URL)
	with := func(severities ...string) client.ClusterStatus {
		status := client.ClusterStatus{Cluster: client.ClusterSettings{Incarnation: "5f0c"}, Findings: []client.Finding{}}
		for _, severity := range severities {
			status.Findings = append(status.Findings, client.Finding{Code: "some-" + severity, Severity: severity})
		}
		return status
	}
	for _, c := range []struct {
		status client.ClusterStatus
		exit   int
		says   string
	}{
		{with(), 0, "Nothing needs attention.\n"},
		{with("info"), 0, "Nothing needs attention.\n\nINFO some-info"},
		{with("warning", "info"), 1, "Needs attention: some-warning\n"},
		{with("unheard-of"), 1, "Needs attention: some-unheard-of\n"},
		{with("warning", "critical", "info"), 2, "Needs attention: some-warning, some-critical\n"},
		{client.ClusterStatus{Findings: []client.Finding{}}, 3, "in no cluster yet"},
	} {
		server.SetCluster(c.status)
		for args, want := range map[string]int{"--check": c.exit, "-json -check": c.exit, "": exitOK, "--json": exitOK, "--check=false": exitOK} {
			var out, errs bytes.Buffer
			exit := Main(t.Context(), strings.Fields("status "+args), &out, &errs)
			if exit != want || (errs.Len() > 0) != (want == 3) || strings.Contains(args, "json") != json.Valid(out.Bytes()) ||
				args == "--check" && !strings.Contains(out.String()+errs.String(), c.says) {
				t.Errorf("status %s of %v: exit status %d, want %d and %q:\n%s%s", args, c.status.Findings, exit, want, c.says, &out, &errs)
			}
		}
	}
}

func TestCheckCannotTell(t *testing.T) {
	gone := httptest.NewServer(nil)
	gone.Close()
	t.Setenv(urlVariable, gone.URL)
	for args, without := range map[string]int{"": exitFailed, "--json": exitFailed, "--url nonsense": exitFailed, "--nonsense": exitUsage, "nonsense": exitUsage} {
		for check, want := range map[string]int{"": without, "--check=false": without, "--check": 3, "-check": 3, "--check=perhaps": 3} {
			var out bytes.Buffer
			if exit := Main(t.Context(), strings.Fields("status "+args+" "+check), &out, &out); exit != want || out.Len() == 0 {
				t.Errorf("status %s %s: exit status %d, want %d and a reason: %s", args, check, exit, want, &out)
			}
		}
	}
}
