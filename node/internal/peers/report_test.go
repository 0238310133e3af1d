package peers

import (
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
)

func TestAReportFromBeforeAResyncAdvisesNoOther(t *testing.T) {
	found := []finding.Finding{{Code: finding.ResyncNeeded}, {Code: finding.DiskLow}}
	resynced := &cluster.State{Resynced: &cluster.Resync{Indexes: []uint64{7}}}
	for name, c := range map[string]struct {
		after   *uint64
		advises bool
	}{
		"before the first resync": {new(uint64(0)), false},
		"before the last one":     {new(uint64(6)), false},
		"after it":                {new(uint64(7)), true},
		"the node does not say":   {nil, true},
	} {
		current := Observed{Found: found, AfterResync: c.after}.Current(resynced)
		if finding.Has(current, finding.ResyncNeeded) != c.advises || !finding.Has(current, finding.DiskLow) {
			t.Errorf("%s: %v", name, current)
		}
	}
}
