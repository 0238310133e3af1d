package read

import (
	"context"
	"errors"
)

// A read that cannot be answered yet waits for one of two signals, and then looks again:
//
//	Shard.WaitIndex  the shard's replica has applied an entry, or its mirror has a later one
//	Set.Changed      anything rarer: a new core; a shard has split or replaced a segment; a replica begins or ceases
//	                 to serve; a mirror was refreshed; the time has become known; the shards' health
//	                 was checked
//
// Whoever makes such a change notifies after it. The last of them comes twice a second, so no read waits much longer
// than it has to for something that only time changes, or for the cluster group's log.

// fresh waits until this node is as fresh as asked, and then reads, again while the shards are in flux.
func fresh[T any](rd *Reader, r Freshness, read func(*core, floor) (T, error)) (result T, err error) {
	least, err := rd.await(r)
	if err != nil {
		return result, err
	}
	return steadily(rd, func() (T, error) { return read(rd.core(), least) })
}

// steadily calls try, and again for readTimeout while it returns errInFlux.
func steadily[T any](rd *Reader, try func() (T, error)) (T, error) {
	if result, err := try(); !errors.Is(err, errInFlux) {
		return result, err // nearly always, and without a timer
	}
	ctx, cancel := context.WithTimeout(rd.ctx, readTimeout)
	defer cancel()
	return outOfFlux(ctx, rd, try)
}

// outOfFlux calls try until it returns anything but errInFlux, or ctx ends.
func outOfFlux[T any](ctx context.Context, rd *Reader, try func() (T, error)) (result T, err error) {
	rd.Shards.Changed.Until(ctx, func() bool {
		result, err = try()
		return !errors.Is(err, errInFlux)
	})
	return result, err
}

// awaitNoError waits until a check passes, and returns its last error if ctx ends before.
func (rd *Reader) awaitNoError(ctx context.Context, check func() error) (err error) {
	rd.Shards.Changed.Until(ctx, func() bool {
		err = check()
		return err == nil
	})
	return err
}
