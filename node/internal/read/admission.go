package read

import (
	"context"
	"fmt"

	"golang.org/x/sync/semaphore"
)

// admission bounds the heavy reads that are under way.
//
// Only a replica can tell whether a scan is quick. So a full queue admits as many reads again to a reserve, from which the
// first replica that would have to scan its whole shard refuses them.
type admission struct {
	limit        int
	all, reserve *semaphore.Weighted
}

func newAdmission(limit int) admission {
	return admission{limit, semaphore.NewWeighted(int64(limit)), semaphore.NewWeighted(int64(limit))}
}

// admit calls read, for at most heavyTimeout, if there is room. It turns the failures that come from load into a *Busy.
func (a admission) admit(ctx context.Context, stats *heavyStats, read func(context.Context) error) error {
	switch full := queueFull(a.limit); {
	case a.all.TryAcquire(1):
		defer a.all.Release(1)
	case a.reserve.TryAcquire(1):
		defer a.reserve.Release(1)
		ctx = onlyQuick(ctx, full)
	default:
		return stats.end(full)
	}
	stats.underWay.Add(1)
	defer stats.underWay.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, heavyTimeout)
	defer cancel()
	return stats.end(read(ctx))
}

// queueFull is the refusal of a read by a queue with this limit.
type queueFull int

func (limit queueFull) Error() string {
	return fmt.Sprintf("%d overlaps and audiences are being counted already", int(limit))
}

// reserveKey is the key of a queueFull in the context of a read in the reserve.
type reserveKey struct{}

func onlyQuick(ctx context.Context, refusal queueFull) context.Context {
	return context.WithValue(ctx, reserveKey{}, refusal)
}

func isOnlyQuick(ctx context.Context) bool { return ctx.Value(reserveKey{}) != nil }
