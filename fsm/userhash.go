package fsm

import (
	"encoding/binary"

	"github.com/dchest/siphash"

	"headcount/fsm/internal/table"
)

// UserHash is all that a cluster derives from a user ID under its hash key: the [SpreadOf] the ID, and the key of the
// user's row. It is in the log and in PostgreSQL: never change its layout.
type UserHash [18]byte

// HashUser returns the hash of an ID under [Config.HashKey].
func HashUser(hashKey [16]byte, id []byte) (h UserHash) {
	k := table.KeyOf(binary.LittleEndian.Uint64(hashKey[:8]), binary.LittleEndian.Uint64(hashKey[8:]), id)
	binary.LittleEndian.PutUint64(h[:], SpreadOf(hashKey[:], id))
	binary.LittleEndian.PutUint64(h[8:], k.Lo)
	binary.LittleEndian.PutUint16(h[16:], k.Hi)
	return h
}

// ParseUserHash converts b to a hash. ok is false if b has the wrong length, or bits that no hash has.
func ParseUserHash(b []byte) (h UserHash, ok bool) {
	if len(b) != len(h) {
		return h, false
	}
	h = UserHash(b)
	_, ok = h.key()
	return h, ok
}

// SpreadOf returns the hash of a user ID that chooses among the shards that a cluster was created with. hashKey must have 16
// bytes. SpreadOf exchanges its halves, so that the result says nothing about the key of the user's row.
func SpreadOf(hashKey, id []byte) uint64 {
	return siphash.Hash(binary.LittleEndian.Uint64(hashKey[8:]), binary.LittleEndian.Uint64(hashKey), id)
}

// Spread returns the [SpreadOf] the user's ID.
func (h UserHash) Spread() uint64 { return binary.LittleEndian.Uint64(h[:]) }

// Position returns the [PositionOf] the user's ID.
func (h UserHash) Position() Position {
	k, _ := h.key()
	return positionOf(k)
}

func (h UserHash) key() (table.Key, bool) {
	return table.MakeKey(binary.LittleEndian.Uint64(h[8:]), binary.LittleEndian.Uint16(h[16:]))
}
