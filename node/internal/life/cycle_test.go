package life

import (
	"fmt"
	"testing"
)

func TestACycleNeverGoesBack(t *testing.T) {
	var c Cycle
	if s := c.State(); s.IsRegistered() || s.IsOpen() {
		t.Errorf("it begins as %+v", s)
	}
	for _, step := range []struct {
		enter   Phase
		reason  fmt.Stringer
		changed bool
		open    bool
		says    string
	}{
		{Healing, Because("damaged"), true, false, "damaged"},
		{Seeking, nil, true, true, "the node is looking for the other nodes"},
		{Seeking, Because("no leader"), true, true, "no leader"},
		{Seeking, Because("no leader"), false, true, "no leader"},
		{Member, nil, true, true, "the node is opening its shards"},
		{Removed, Because("left"), true, true, "left"},
		{Member, nil, false, true, "left"},
	} {
		changed := c.Enter(step.enter, step.reason)
		if s := c.State(); changed != step.changed || s.IsOpen() != step.open || s.Reason() != step.says || !s.IsRegistered() {
			t.Errorf("after %+v: changed is %v, and it is %+v", step, changed, s)
		}
	}
}

func TestAShutdownOutlastsPhases(t *testing.T) {
	var c Cycle
	c.Approach(Stopping)
	c.Enter(Member, nil)
	c.Approach(Retiring)
	if s := c.State(); s.Exit != Stopping || s.Phase != Member {
		t.Errorf("%+v", s)
	}
}
