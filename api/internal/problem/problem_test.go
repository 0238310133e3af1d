package problem

import (
	"encoding/json"
	"fmt"
	"io"
	"testing"
	"time"

	"headcount/node"
)

func TestWhatAnErrorTellsAClient(t *testing.T) {
	for _, c := range []struct {
		err    error
		status int
		retry  int64
		detail string
	}{
		{&node.NotApplied{}, 503, 1, detailNotApplied},
		{&node.NotApplied{OutboxFull: true, RetryAfter: 2500 * time.Millisecond}, 503, 3, detailOutboxFull},
		{&node.Unknown{Reason: "lost"}, 504, 0, "lost; " + detailUnknown},
		{fmt.Errorf("wrapped: %w", &node.Invalid{Reason: `no "such"`}), 400, 0, `no "such"`},
		{&node.Refused{}, 409, 0, Refused.Title},
	} {
		f, ok := Of(c.err)
		var got struct {
			Status, More int
			Detail       string
		}
		err := json.Unmarshal(Append(nil, f.Kind, f.Kind.Explain(f.Reason), []byte(`,"more":1`)), &got)
		if retry := RetrySeconds(f.Kind, f.RetryAfter); !ok || err != nil || got.Status != c.status || got.Detail != c.detail || got.More != 1 || retry != c.retry {
			t.Errorf("%#v: %+v, %v, again after %d s", c.err, got, err, retry)
		}
	}
	if f, ok := Of(io.EOF); ok {
		t.Errorf("an error that no node promises is %+v", f)
	}
}
