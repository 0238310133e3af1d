package access_test

import (
	"log/slog"
	"strings"
	"testing"

	"headcount/internal/access"
)

func TestAuditIgnoresTheLogLevel(t *testing.T) {
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})).With("node", "n1")
	access.Audit(logger, "backup", "token", "ci")
	if want := " level=INFO msg=audit node=n1 action=backup token=ci\n"; !strings.HasSuffix(log.String(), want) {
		t.Errorf("logged %q, want it to end in %q", log.String(), want)
	}
}
