package decode

import "headcount/internal/record"

// fieldOrder is what faults call the key that gives the order.
const fieldOrder = "the value for order_by"

// Order says how the records of a request are ordered. The zero Order says that they are not.
type Order struct {
	Key    []byte
	Window uint32 // seconds
}

// CheckOrderKey returns why a key cannot give the order, or "".
func CheckOrderKey(key []byte) (reason string) {
	switch string(key) {
	case record.KeyID, record.KeySegment, record.KeySegments, record.KeyExpiry, record.KeyLifetime, record.KeyRemove:
		return "names a key that has another meaning: name the key that has the time or the sequence number of the event"
	}
	return record.CheckName(key)
}

// orderValue reads a number or a string as an order value.
func (s *scanner) orderValue() uint64 {
	start := s.at
	var text []byte
	if s.peek() == '"' {
		text = s.text(fieldOrder)
	} else {
		s.skipValue(arrayDepthMax)
		text = s.data[start:s.at]
	}
	value, reason := record.OrderValue(text)
	s.failAt(start, fieldOrder, reason) // no reason is no fault
	return value
}
