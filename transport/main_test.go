package transport

import (
	"testing"

	"headcount/internal/testenv"
)

// TestMain runs only four at once: their probes of a link have a second.
func TestMain(m *testing.M) { testenv.SideBySide(m, 4) }
