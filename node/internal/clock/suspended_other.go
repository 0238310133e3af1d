//go:build !linux

package clock

import "time"

// suspended is not known here: after a suspension the cluster's time lags until the clocks are believed.
func suspended() time.Duration { return 0 }
