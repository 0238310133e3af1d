package source

import (
	"testing"

	"headcount/client"
)

func TestTheLifetimesOfAStreamBeginWithEachRecord(t *testing.T) {
	f := File{Stream: true, Values: Values{Segment: "s", Expiry: 1000 + 3600, ExpiryMax: client.Never}, clock: 1000}
	var found Found
	if _, err := f.read(&found, &rawRecord{texts: [roleCount]string{roleID: "u1"}}, nil); err != nil {
		t.Fatal(err)
	}
	if f.clock == 1000 || int64(found.Expiry) != f.clock+3600 || f.ExpiryMax != client.Never {
		t.Errorf("at %d, the expiry is %d, and its bound %d", f.clock, found.Expiry, f.ExpiryMax)
	}
}
