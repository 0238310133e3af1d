package cli

import (
	"sync/atomic"

	"headcount/api"
	"headcount/internal/finding"
)

// panics reports the requests that have met a bug.
type panics struct {
	server atomic.Pointer[api.Server] // nil while the node opens
}

func (p *panics) findings(id string) []finding.Finding {
	server := p.server.Load()
	if server == nil {
		return nil
	}
	latest, count := server.LatestPanic()
	if count == 0 {
		return nil
	}
	f := finding.New(finding.Panicked, "a request for %s met a bug and got 500", latest.Route)
	if count > 1 {
		f = finding.New(finding.Panicked, "%d requests met a bug and got 500, the latest one for %s", count, latest.Route)
	}
	return []finding.Finding{f.On(id).At(latest.At.Unix())}
}
