package importer

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"headcount/client"
	"headcount/internal/timeparse"
	"headcount/tools/source"
)

// askLimitsMax is how long a dry run waits for a node. It also works without one.
const askLimitsMax = 3 * time.Second

// limits are what the cluster would refuse of a run. The zero value stands for a cluster that has not answered.
type limits struct{ client.TokenInfo }

// askLimits fails only if the cluster would refuse every record, because the token has none of the roles.
func askLimits(ctx context.Context, o Options, roles ...string) (l limits, _ error) {
	headcount, err := o.As.Dial(o.URL, client.Options{})
	if err != nil {
		return l, nil //nolint:nilerr // a dry run needs no cluster
	}
	defer headcount.Close()
	ctx, cancel := context.WithTimeout(ctx, askLimitsMax)
	defer cancel()
	l.TokenInfo, err = headcount.TokenInfo(ctx)
	if err == nil && !slices.ContainsFunc(l.Roles, func(role string) bool { return slices.Contains(roles, role) }) {
		return l, fmt.Errorf("the token %q lacks the role %s: use another", l.Name, strings.Join(roles, " or "))
	}
	if o.As.Token != "" && hasStatus(err, http.StatusUnauthorized) {
		return l, err
	}
	return l, nil
}

// Protected returns the titles of the segments that hold opt-outs, or nil if no node says so.
func Protected(ctx context.Context, o Options) []string {
	l, _ := askLimits(ctx, o) // the import itself reports what is wrong with the token
	return l.ProtectedSegments
}

func (l limits) areKnown() bool { return l.LifetimeMax > 0 }

// judge gives a record the problem for which the cluster would reject it. An error would stop the import.
func (l limits) judge(f *source.Found, replaces bool) error {
	switch {
	case f.Problem != "":
	case (f.Remove || replaces) && l.Roles != nil && !slices.Contains(l.Roles, "write"):
		return fmt.Errorf("the token %q may only add: use one with the role write", l.Name)
	case !strings.HasPrefix(f.Segment, l.Prefix):
		return fmt.Errorf("the segment %q is not allowed for the token %q, which is limited to titles that begin with %q", f.Segment, l.Name, l.Prefix)
	case replaces && slices.Contains(l.ProtectedSegments, f.Segment):
		return fmt.Errorf("the segment %q is protected, so it cannot be replaced: leave out --replace, or take it out of write.protected_segments", f.Segment)
	case l.areKnown() && !f.Remove && f.Expiry != client.Never && f.Expiry > client.At(time.Now())+client.UnixSeconds(l.LifetimeMax):
		f.Problem = fmt.Sprintf("its expiry is more than write.lifetime_max ahead: give at most %s, which --cap-expiry does for a file", timeparse.FormatLength(l.LifetimeMax))
	}
	return nil
}

// checkErasure fails if the cluster would refuse to erase with a suppression of some length.
func (l limits) checkErasure(suppress time.Duration) error {
	switch {
	case l.Prefix != "":
		return fmt.Errorf("the token %q is limited to some titles, and an erasure concerns all segments: use a token without a prefix", l.Name)
	case l.areKnown() && suppress != client.Forever && int64(suppress/time.Second) > l.LifetimeMax:
		return fmt.Errorf("--suppress is longer than write.lifetime_max: give at most %s, or never", timeparse.FormatLength(l.LifetimeMax))
	}
	return nil
}
