package table

import "github.com/dchest/siphash"

// Key stands for a user ID: 73 bits of its keyed 128-bit hash, of which the 9 of Hi
// come first.
//
// Two users of one shard are taken for one when their keys are equal. Among n
// users, that happens with a probability below n²/2⁷⁴: 5.3e-7 for 100 million users.
type Key struct {
	Lo uint64
	Hi uint16 // headBits bits
}

// headBits are the bits that all keys of a leaf share, so that it holds them once.
const headBits = 9

// KeyOf hashes an ID under a key of 128 bits. SipHash-2-4 with 128 bits of output:
// Aumasson and Bernstein, "SipHash: a fast short-input PRF", 2012.
func KeyOf(k0, k1 uint64, id []byte) Key {
	lo, hi := siphash.Hash128(k0, k1, id)
	return Key{lo, uint16(hi & (1<<headBits - 1))}
}

// MakeKey returns the key with these bits, and reports whether hi is within its range.
func MakeKey(lo uint64, hi uint16) (Key, bool) { return Key{lo, hi}, hi < 1<<headBits }

// First returns the first 64 bits of the key. They choose its leaf, and are its place in a pass over the table.
func (k Key) First() uint64 { return uint64(k.Hi)<<(64-headBits) | k.Lo>>headBits }
