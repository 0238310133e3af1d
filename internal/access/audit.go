package access

import (
	"context"
	"log/slog"
	"time"
)

// Audit writes a line to the audit log, whatever the logger's level is.
func Audit(logger *slog.Logger, action string, args ...any) {
	line := slog.NewRecord(time.Now(), slog.LevelInfo, "audit", 0)
	line.Add("action", action)
	line.Add(args...)
	_ = logger.Handler().Handle(context.Background(), line) // there is nowhere else to tell
}
