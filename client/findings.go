package client

import "context"

// Finding is one thing that is wrong with the cluster. Every node gives the same list, with at most one finding for each
// code and node.
type Finding struct {
	Code     string      `json:"code"`             // the stable name of the finding, such as segments-full
	Severity string      `json:"severity"`         // critical, warning or info
	Node     string      `json:"node,omitempty"`   // the node concerned; "": no single node
	Shards   []int       `json:"shards,omitempty"` // the shards concerned; empty: no shard in particular
	Since    UnixSeconds `json:"since"`
	Message  string      `json:"message"` // what is wrong, for people
	Advice   string      `json:"advice"`  // what to do

	// Segments are the titles that Message names. MoreSegments is true if the finding also concerns segments that it does not
	// name.
	Segments     []string `json:"segments,omitempty"`
	MoreSegments bool     `json:"moreSegments,omitempty"`

	Dismissible bool        `json:"dismissible,omitempty"` // see [Client.Dismiss]
	Latest      UnixSeconds `json:"latest,omitempty"`      // when its cause last occurred, if that is an event

	// Cause is the code of the finding of which this one is a consequence, or "". That finding is in the same list, and has no
	// Cause. A consequence needs no action of its own.
	Cause string `json:"cause,omitempty"`
}

// Dismiss hides the dismissible finding with this code that concerns the node, or all findings with the code if node is "". It
// repairs nothing, and a finding comes back if its cause recurs. Repeating the call is safe.
func (c *Client) Dismiss(ctx context.Context, code, node string) error {
	dismissal := map[string]string{"code": code}
	if node != "" {
		dismissal["node"] = node
	}
	return c.change(ctx, "dismiss "+code, "/cluster/dismiss", dismissal)
}
