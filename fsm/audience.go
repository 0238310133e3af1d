package fsm

import (
	"context"

	"headcount/internal/audience"
)

// Audience counts an audience at one index.
func (m *Machine) Audience(context.Context, audience.Query) (audience.Result, error) {
	panic("fsm: audiences are not counted yet")
}
