package cluster

// The keys of the settings that shape the history.
const (
	HistoryPointsKey = "cluster.history_points"
	ScheduleKey      = "tick.schedule"
	TimeZoneKey      = "tick.time_zone"
)

// HasTicksOf reports whether both settings have the same schedule in the same time zone.
func (s Settings) HasTicksOf(other Settings) bool {
	return s.TickSchedule == other.TickSchedule && s.TickTimeZone == other.TickTimeZone
}

// WithHistoryOf returns the settings with the length of the history, the schedule and its time zone taken from other.
func (s Settings) WithHistoryOf(other Settings) Settings {
	s.HistoryPoints, s.TickSchedule, s.TickTimeZone = other.HistoryPoints, other.TickSchedule, other.TickTimeZone
	return s
}

// followTicks keeps [State.TicksSince] after a command has changed an earlier state into this one.
func (s *State) followTicks(earlier *State, c Command) {
	switch {
	case s.Settings.HasTicksOf(earlier.Settings):
	case c.Set != nil:
		s.TicksSince = c.Set.At
	case c.Settings != nil:
		s.TicksSince = c.SettingsAt
	}
}
