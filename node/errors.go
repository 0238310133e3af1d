package node

import "headcount/node/internal/fault"

// The ways in which a request fails. Each has a Reason for the client.
type (
	// NotApplied is the failure of a write that had no effect and never will have. RetryAfter says when to try
	// again. OutboxFull and MemoryFull name the two causes that need an operator.
	NotApplied = fault.NotApplied
	// Unknown is the failure of a write that may or may not have had its effect. Repeating it cannot
	// count twice, but without an order it undoes an opposite write that came in between.
	Unknown = fault.Unknown
	// Behind is the failure of a read that asked for more than this node could learn in time.
	Behind = fault.Behind
	// Invalid is the failure of a request that can never succeed here.
	Invalid = fault.Invalid
	// Refused is the failure of a request that the cluster's present state does not allow. Nothing changed.
	Refused = fault.Refused
	// NotFound is the failure of a request about something that does not exist.
	NotFound = fault.NotFound
	// Busy is the failure of a read that this node has no room for now. Another node may, or this one after RetryAfter.
	Busy = fault.Busy
)
