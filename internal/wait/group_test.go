package wait

import (
	"sync"
	"testing"
)

func TestForWaitsUnlessItsCallerPanics(t *testing.T) {
	var goroutines sync.WaitGroup
	ended := false
	func() {
		defer For(&goroutines)
		goroutines.Go(func() { ended = true })
	}()
	if !ended {
		t.Error("it has not waited")
	}
	defer func() {
		if cause := recover(); cause != "bug" {
			t.Errorf("the panic is %v", cause)
		}
	}()
	goroutines.Add(1) // for ever
	defer For(&goroutines)
	panic("bug")
}
