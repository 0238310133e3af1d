package node

import (
	"testing"

	"headcount/internal/testenv"
)

func TestMain(m *testing.M) { testenv.SideBySide(m, 5) }

// long skips a test under -short.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("it takes more than ten seconds")
	}
}

// repeats returns how often a test repeats something: an eighth as often under -short.
func repeats(full int) int {
	if testing.Short() {
		return full / 8
	}
	return full
}
