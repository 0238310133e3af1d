package transport

import (
	"context"
	"errors"
	"syscall"
)

// exitRedials is how often a dial is repeated that fails without a refusal. A process that exits may close its listener last,
// and then resets the connections that the listener has accepted meanwhile.
const exitRedials = 2

// AwaitExit returns nil when the process at an address of [To] appears to have ended: the kept connection to it has closed,
// and its host refuses a new connection. A firewall can do both to a live process. AwaitExit returns an error when ctx ends,
// when there is no connection to begin with, or when a new connection fails in any other way.
//
// AwaitExit sends no request, so it notices neither a frozen process nor a host that has gone silent.
func (t *Transport) AwaitExit(ctx context.Context, address string) error {
	to := route{address, carriesRequests}
	c, err := t.caller(ctx, to)
	for err == nil {
		select {
		case <-c.closed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		for range 1 + exitRedials {
			if c, err = t.caller(ctx, to); errors.Is(err, syscall.ECONNREFUSED) {
				return nil
			} else if err == nil || ctx.Err() != nil {
				break
			}
		}
	}
	return err
}
