package api

import (
	"strings"
	"testing"
)

func TestResyncIsForcedOnlyInSoManyWords(t *testing.T) {
	s := serve(t, newTown(), Options{})
	for body, want := range map[string]string{
		`{}`: "forced: false", `{"force":false}`: "forced: false", `{ "force": true }`: "forced: true", `{"dryRun":true}`: "planned, forced: false",
	} {
		if got := s.do(t, "POST", "/cluster/resync", body); got.status != 200 || !strings.HasPrefix(got.body, want) {
			t.Errorf("%s: %v, want %s", body, got, want)
		}
	}
	for _, body := range []string{``, `true`, `{"force":"true"}`, `{"force":1}`, `{"dryRun":1}`, `{"dryrun":true}`, `{"Force":true}`, `{"force":false,"force":true}`} {
		s.do(t, "POST", "/cluster/resync", body).problem(t, 400)
	}
}
