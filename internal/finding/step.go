package finding

import "fmt"

// StepAdvice returns the advice to set write.expiry_step if more than half of the written rows were avoidable. Otherwise it
// returns "".
func StepAdvice(avoidable, written int64) string {
	if written == 0 || 2*avoidable <= written {
		return ""
	}
	return fmt.Sprintf("%d%% of the rows written to PostgreSQL only move an expiry by less than an hour: to avoid these writes, "+
		"use the settings write.expiry_step: 1h and write.expiry_step_applies_to: all "+
		"(see docs/CLIENTS.md#rounding-expiries)", min(100*avoidable/written, 100))
}
