package ratelog

import (
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachReasonIsLoggedOnceInAPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger := New(slog.New(slog.NewTextHandler(&log, nil)))
		for i, step := range []struct {
			after  time.Duration
			reason string
			logged bool
		}{
			{0, "expired", true},
			{0, "expired", false},
			{period - time.Second, "unknown", true},
			{0, "expired", false},
			{2 * time.Second, "expired", true},
			{0, "expired", false},
		} {
			time.Sleep(step.after)
			log.Reset()
			logger.Warn("refused", step.reason, "step", i)
			line := "level=WARN msg=refused step=" + strconv.Itoa(i) + " reason=" + step.reason + "\n"
			if got := log.String(); step.logged && !strings.HasSuffix(got, line) || !step.logged && got != "" {
				t.Errorf("%+v: logged %q", step, got)
			}
		}
	})
}

func TestAFloodOfReasonsIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger := New(slog.New(slog.NewTextHandler(&log, nil)))
		var flood sync.WaitGroup
		for i := range 10 * reasonsMax {
			flood.Go(func() { logger.Warn("refused", strconv.Itoa(i)) })
		}
		flood.Wait()
		if lines := strings.Count(log.String(), "\n"); lines != reasonsMax {
			t.Errorf("%d lines, want %d", lines, reasonsMax)
		}
	})
}
