package client

import "context"

// Finding is one thing that is wrong with the cluster. Every node gives the same list, with at most one finding for each
// code and node.
type Finding struct {
	Code     string      `json:"code"`             // such as segments-full; it never changes its meaning
	Severity string      `json:"severity"`         // critical, warning or info
	Node     string      `json:"node,omitempty"`   // that it concerns; "": no single node
	Shards   []int       `json:"shards,omitempty"` // that it concerns; none: no shard in particular
	Since    UnixSeconds `json:"since"`
	Message  string      `json:"message"` // what is wrong, for people
	Advice   string      `json:"advice"`  // what to do

	// Segments are the titles in Message. With MoreSegments, it concerns further segments, which it does not name. Nodes
	// before release 0.7.0 give neither.
	Segments     []string `json:"segments,omitempty"`
	MoreSegments bool     `json:"moreSegments,omitempty"`

	Dismissible bool        `json:"dismissible,omitempty"` // see [Client.Dismiss]
	Latest      UnixSeconds `json:"latest,omitempty"`      // when its cause last occurred, if that is an event

	// Cause is the code of the finding of which this one is a consequence, or "". That finding is in the same list, and has no
	// Cause. A consequence needs no action of its own.
	Cause string `json:"cause,omitempty"`
}

// Dismiss hides the dismissible finding of this code that concerns the node, or all of the code if node is "". It
// repairs nothing, and the finding comes back if its cause recurs. Repeating it is safe.
func (c *Client) Dismiss(ctx context.Context, code, node string) error {
	dismissal := map[string]string{"code": code}
	if node != "" {
		dismissal["node"] = node
	}
	return c.change(ctx, "dismiss "+code, "/cluster/dismiss", dismissal)
}
