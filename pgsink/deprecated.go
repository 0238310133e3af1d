package pgsink

import "headcount/fsm"

// Op says what a record of the outbox does.
//
// Deprecated: Use [fsm.Op].
type Op = fsm.Op

// The operations.
//
// Deprecated: Use the constants of the same names in package fsm.
const (
	OpPut    = fsm.OpPut
	OpDelete = fsm.OpDelete
	OpErase  = fsm.OpErase
)
