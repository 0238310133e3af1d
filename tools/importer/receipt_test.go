package importer

import (
	"encoding/json"
	"testing"
)

// Users keep receipts, so an earlier one must mean what it did: in particular, not that no row was deleted.
func TestAReceiptWithoutDeletedRowsStaysValid(t *testing.T) {
	const stored = `{"erasedAt":"2027-01-05T10:00:00Z","idsSHA256":"5d41","users":2,"memberships":3,"withoutMemberships":0,"excluded":0,"optedOut":1,` +
		`"suppressed":"permanently","postgres":"deleted","purgedBy":"2027-01-12T10:00:00Z"}`
	var r Receipt
	if err := json.Unmarshal([]byte(stored), &r); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(r); err != nil || string(again) != stored {
		t.Errorf("it has become %s: %v", again, err)
	}
}
