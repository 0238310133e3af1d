package wait

import "sync"

// For waits for the goroutines, and is meant to be deferred. It does not wait if its caller panics: the goroutines may run
// for days, and the panic would stay hidden for as long.
func For(goroutines *sync.WaitGroup) {
	if cause := recover(); cause != nil {
		panic(cause) // the trace still has the first panic's frames
	}
	goroutines.Wait()
}
