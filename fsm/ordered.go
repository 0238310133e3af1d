package fsm

import (
	"github.com/dchest/siphash"

	"headcount/fsm/internal/order"
	"headcount/fsm/internal/table"
)

// An ordered record is a put or a delete with the place that its sender gives it among the others of its membership.
// It is applied as a plain one, unless it is Superseded:
//
//   - A higher value has arrived within the window, or the same with a removal.
//   - It repeats the highest value, and that has been undone since: by an unordered write, an emptying, or the expiry.
//   - It is a put, and its user was erased within the window. An erasure has no value to compare with, and the
//     record's first attempt may have been lost before it.
//
// A put whose expiry has passed is not remembered. It cannot end the membership of an older put, so if it kept a later
// arrival of that one out, the result would depend on the order of arrival.
//
// state.order is nil until the first ordered record or erasure, so a shard without any pays nothing.

// IsOrdered reports whether the record has an order value.
func (r *Record) IsOrdered() bool { return r.Window > 0 }

// orderKey returns the order store's key for a membership or, without a title, for the user's erasure.
func orderKey(user table.Key, title []byte) order.Key {
	return order.Key{Position: uint64(positionOf(user)), Hash: siphash.Hash(user.Lo, uint64(user.Hi), title)}
}

// applyOrdered applies an ordered record, and leaves in its place the plain record that the outbox gets for it.
func (st *state) applyOrdered(u *upcoming, news *outboxEntry) (s Status, isNews bool) {
	if st.order == nil {
		st.order = order.New(st.time)
	}
	r := &u.record
	st.order.SetWindow(r.Window)
	r.Window = 0
	arrived := order.Value{Order: r.Number, Removal: r.Op == OpDelete}
	highest, known := st.order.Get(u.orderKey)
	_, wasErased := st.erasedAt(u.key)
	isRemembered := arrived.Removal || r.Expiry > st.time
	switch {
	case known && arrived.Before(highest), known && arrived == highest && st.isCounted(u) == arrived.Removal:
		return Superseded, false // and its window is not renewed, or a sender that repeats itself would be kept out forever
	case !arrived.Removal && wasErased:
		s, isNews = st.supersede(u, news)
	default:
		s, isNews = st.applyRecord(u, news)
	}
	if s != SegmentsFull && s != OutOfRange && isRemembered {
		st.order.Put(u.orderKey, arrived)
	}
	return s, isNews
}

func (st *state) isCounted(u *upcoming) bool {
	var p table.Place
	_, bucket := st.find(u, &p)
	return bucket > st.current
}

// writeOrder writes the values first of all, because the store keeps what is overwritten until then.
func (s *snapshot) writeOrder(f *frameWriter) error {
	if s.order == nil {
		return nil
	}
	return s.order.Write(func(payload []byte) error { return f.frame(frameOrder, payload) })
}
