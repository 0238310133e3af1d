package wait

import "sync"

// For is the deferred form of Wait. It does not wait if its caller panics: the goroutines may run for days, and the
// panic would stay hidden for as long.
func For(goroutines *sync.WaitGroup) {
	if cause := recover(); cause != nil {
		panic(cause) // the trace still has the first panic's frames
	}
	goroutines.Wait()
}
