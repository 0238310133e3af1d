package node

import (
	"testing"

	"headcount/internal/testenv"
)

func TestMain(m *testing.M) { testenv.SideBySide(m, 8) }

// long skips a test under -short.
func long(t *testing.T) {
	t.Helper()
	testenv.Long(t, "it takes more than ten seconds")
}

// repeats returns how often a test repeats something: an eighth as often under -short.
func repeats(t testing.TB, full int) int { return testenv.Rounds(t, full, full/8) }
