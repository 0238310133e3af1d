// Package timerslack lets the timers of a node's threads fire up to a millisecond late, which saves processor time on Linux.
package timerslack
