//go:build !failpoints

package failpoint

// Reach says that this node has taken a step in the Raft group of that name.
func Reach(Step, string) {}

// PanicIfAsked does nothing in this build. In a build with failpoints, it simulates a bug in a handler.
func PanicIfAsked([]byte) {}
