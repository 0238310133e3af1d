package peers

import (
	"runtime"
	"testing"
	"time"
)

func TestIdleProcessors(t *testing.T) {
	before := processorTimes{time.Now(), time.Hour, hostIdleIn("cpu  9 9 9 1000 100 9 9\ncpu0 1 1 1 1 1 1 1\n")}
	for _, c := range []struct {
		name, stat string
		used       time.Duration
		want       float64
	}{
		{"alone on a larger machine", "cpu  9 9 9 31000 100 9 9\n", 15 * time.Second, 2.5},
		{"beside other programs", "cpu  9 9 9 1400 200 9 9\n", 15 * time.Second, 0.5},
		{"without /proc", "", 10 * time.Second, 3},
		{"beyond its quota", "", 45 * time.Second, 0},
	} {
		now := processorTimes{before.at.Add(10 * time.Second), before.used + c.used, hostIdleIn(c.stat)}
		if got := now.idleSince(before, 4); got != c.want {
			t.Errorf("%s: %v of 4 processors are idle, want %v", c.name, got, c.want)
		}
	}
	if now := readProcessorTimes(); now.used <= 0 || runtime.GOOS == "linux" && now.hostIdle <= 0 {
		t.Errorf("this process reads %+v", now)
	}
}
