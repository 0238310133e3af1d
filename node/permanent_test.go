package node

import (
	"errors"
	"strings"
	"testing"

	"headcount/fsm"
)

func TestPermanentMembershipsWaitForTheUpgradeOfAllNodes(t *testing.T) {
	c := newTestCluster(t, 2, 1)
	c.adjust = func(o *Options) { o.keepsWayBack = true }
	c.startAll()
	c.awaitReady()
	n := c.nodes["n1"]
	r := fsm.Record{Op: fsm.OpPut, ID: []byte("ann"), Segment: []byte("optout"), Expiry: fsm.Never}
	statuses := make([]fsm.Status, 1)
	_, _, single := n.Write(r)
	_, bulk := n.WriteAll([]fsm.Record{r}, statuses)
	for _, err := range []error{single, bulk} {
		if !errors.As(err, new(*NotApplied)) || !strings.Contains(err.Error(), "never expires") || statuses[0] != fsm.NotApplied {
			t.Errorf("%v, %v", statuses, err)
		}
	}

	c.stop("n2")
	c.adjust = func(*Options) {}
	c.start(c.addresses[1], "")
	var err error
	eventually(t, "the write after the upgrade", func() bool {
		_, _, err = n.Write(r)
		return err == nil
	}, func() any { return err })
}
