package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns how long the system has been suspended since it began: Go's monotonic clock
// stands still meanwhile.
func suspended() time.Duration {
	var all, awake unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &all) != nil {
		return 0
	}
	return time.Duration(all.Nano() - awake.Nano())
}

// unslewed reads a monotonic clock whose speed no NTP client changes. It is 0 if there is none.
func unslewed() time.Duration {
	var raw unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &raw) != nil {
		return 0
	}
	return time.Duration(raw.Nano())
}
