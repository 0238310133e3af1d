package write

import (
	"testing"
	"time"
)

func TestABatchWaitsForTheWritersThatWereAcknowledged(t *testing.T) {
	var d fillDelay
	if d.left(1) != 0 {
		t.Error("the first batch of all waits")
	}
	d.start(8, time.Hour, 1)
	if left := d.left(7); left <= 0 || left > fillDelayMax {
		t.Errorf("with 7 of 8 it waits for %v, want at most %v", left, fillDelayMax)
	}
	if d.left(8) != 0 {
		t.Error("all are there, and it waits")
	}
	d.start(8, 0, 1)
	if d.left(1) != 0 {
		t.Error("it waits although its time is over")
	}
}

func TestASingleWriterNeverWaits(t *testing.T) {
	var d fillDelay
	for range 100 {
		d.start(1, time.Hour, 1)
		if d.left(1) != 0 {
			t.Fatal("one was acknowledged, one is there, and it waits")
		}
	}
}
