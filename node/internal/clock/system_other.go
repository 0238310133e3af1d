//go:build !linux

package clock

import "time"

// suspended is not known here: after a suspension the cluster's time lags until the clocks are believed.
func suspended() time.Duration { return 0 }

// unslewed is not known here, so Go's monotonic clock is taken as it is.
func unslewed() time.Duration { return 0 }
