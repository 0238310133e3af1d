package systemtest

import (
	"os"
	"testing"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestMain(m *testing.M) {
	status := harness.Run(m, quickTests, gateTests)
	postgres.StopShared()
	os.Exit(status)
}
