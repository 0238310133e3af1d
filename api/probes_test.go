package api

import (
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestPlainTextOnATLSPortGetsOnlyTheStatusOfProbes(t *testing.T) {
	sick := newTown()
	sick.readErr = errors.New("a secret reason")
	for town, readiness := range map[*town]int{newTown(): 200, sick: 503} {
		s := serveTLS(t, town)
		probes := map[string]int{"/healthz": 200, "/readyz": readiness, "/readyz/full": readiness}
		for _, policy := range []Policy{{RequireTLS: true, OpenMetrics: true}, {RequireTLS: true, ClientCAs: s.authorities}} {
			s.SetPolicy(policy)
			for _, r := range s.routes.served {
				path := regexp.MustCompile(`{\w+}`).ReplaceAllString(r.pattern, "main.js")
				client := s.connect(t, nil)
				// A write follows at once, in case the first request opens the connection for it.
				got := client.ask(t, requestText(r.method, path, "")+putText("u1"))
				want, isProbe := probes[path]
				if !isProbe {
					want = 400
				}
				if got.status != want || strings.Contains(got.body, "secret") || strings.Contains(got.body, "clock") {
					t.Errorf("%s %s: %v, want %d and no details", r.method, path, got, want)
				}
				for name := range maps.Keys(got.header) {
					if !slices.Contains([]string{"Server", "Content-Type", "Content-Length", "Cache-Control", "Vary", "Retry-After"}, name) {
						t.Errorf("%s %s has the header %s", r.method, path, name)
					}
				}
				if rest, _ := io.ReadAll(client.replies); len(rest) > 0 || len(town.snapshot()) > 0 { // it may be reset
					t.Errorf("after %s %s, the write was taken: %s", r.method, path, rest)
				}
			}
			got := s.connect(t, &tls.Config{}).ask(t, requestText("GET", "/readyz", ""))
			if got.status != readiness || town == sick && !strings.Contains(got.body, "a secret reason") {
				t.Errorf("over TLS: %v, want %d with the reasons", got, readiness)
			}
		}
	}
}
