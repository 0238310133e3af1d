package fsm

import "testing"

// IndexMore has a shard of some 100,000 memberships raise the bound of its indexes. The test must not be parallel.
func IndexMore(t *testing.T) {
	usual := membersPerHint
	t.Cleanup(func() { membersPerHint = usual })
	membersPerHint = 2
}
