package legacy

import (
	"testing"

	"headcount/internal/errcode"
)

// The texts are those of release 0.6.0.
func TestWhatOlderNodesSay(t *testing.T) {
	for text, want := range map[string]errcode.PeerKind{
		"request of unknown kind 130":                              errcode.PeerUnknownRequest,
		"busy: 8 overlaps and audiences are being counted already": errcode.PeerBusy,
		"its replica lags behind the leader":                       errcode.PeerLagging,
		"a deadline for a request of unknown kind":                 errcode.PeerOther,
		"a segment is being replaced or a shard splits, and not all of that has reached this node: ask another node": errcode.PeerInFlux,
	} {
		if got := PeerKind(errcode.PeerUnstated, text); got != want {
			t.Errorf("%s: kind %d, want %d", text, got, want)
		}
	}
	for text, want := range map[string]errcode.Code{
		`there is no segment "vip.new-K3QX7A2MAAAABX4C", or nobody is in it: nothing was replaced`: errcode.NoSuchSegment,
		"no linearizable read now: shard 0 has no leader":                                          errcode.NoLinearizableRead,
		"upload 3 has ended and changes nothing more, so begin a new one: memory is short: …":      errcode.MemoryShort,
		"there is no such path: GET /openapi.json lists them":                                      "",
	} {
		if got, stated := ProblemCode("", text), ProblemCode("other", text); got != want || stated != "other" {
			t.Errorf("%s: %q, want %q; with a code of its own %q", text, got, want, stated)
		}
	}
	for text, want := range map[string]errcode.Code{
		"the segment would be one more than cluster.segments_max: use an existing segment": errcode.SegmentsFull,
		"expiredSegment is too far ahead: give one within the longest lifetime":            errcode.ExpiryTooFar,
		"ID is empty: use 1 to 128 bytes (at byte 7)":                                      "",
	} {
		if got, stated := RejectionCode("", text), RejectionCode("other", text); got != want || stated != "other" {
			t.Errorf("%s: %q, want %q; with a code of its own %q", text, got, want, stated)
		}
	}
}
