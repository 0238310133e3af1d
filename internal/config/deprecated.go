package config

// Parsed returns the schedule of t.
//
// Deprecated: Use [ParseSchedule].
func (t Tick) Parsed() (Schedule, error) { return ParseSchedule(t.Schedule, t.TimeZone) }
