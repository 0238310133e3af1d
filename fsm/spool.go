package fsm

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
)

// Spool says where an outbox puts the sealed blocks that do not fit in memory. If Dir is empty, all blocks stay in memory.
type Spool struct {
	Dir         string // an existing directory, on a disk with room for Settings.OutboxBytesMax and the window
	MemoryBytes int64  // how many bytes of the newest sealed blocks stay in memory
	FloodBytes  int64  // the outbox counts as full if a slow or full disk leaves more sealed bytes in memory
}

// spoolFileBytes is about the size of a file with blocks, which is deleted as a whole.
const spoolFileBytes = 64 << 20

// spool writes blocks to files. A restart builds the outbox anew from the log and the last snapshot,
// so a file needs no sync and no name: it is removed as soon as it is open. The system frees its room
// when the garbage collector finds that no block refers to it, and closes it.
type spool struct {
	Spool
	file      *os.File
	size      int64
	encrypted []byte // scratch
}

// blockKey encrypts one spooled block. A file outlives the blocks that are dropped from it, but their keys do not, so
// it keeps no user ID for longer than the outbox does.
type blockKey [16]byte

// crypt encrypts or decrypts.
func (k *blockKey) crypt(dst, src []byte) {
	block, _ := aes.NewCipher(k[:]) // fails for a key of another size only
	cipher.NewCTR(block, make([]byte, aes.BlockSize)).XORKeyStream(dst, src)
}

// write writes a block to the end of the file, and returns the block without its data.
func (s *spool) write(b outboxBlock) (outboxBlock, error) {
	if s.file == nil || s.size >= spoolFileBytes {
		file, err := os.CreateTemp(s.Dir, "outbox-")
		if err != nil {
			return b, err
		}
		if err := os.Remove(file.Name()); err != nil {
			return b, errors.Join(err, file.Close())
		}
		s.file, s.size = file, 0
	}
	_, _ = rand.Read(b.key[:]) // never fails
	s.encrypted = slices.Grow(s.encrypted[:0], len(b.data))[:len(b.data)]
	b.key.crypt(s.encrypted, b.data)
	if _, err := s.file.WriteAt(s.encrypted, s.size); err != nil {
		s.file = nil // its blocks still refer to it
		return b, err
	}
	b.file, b.offset, b.data, b.buffer = s.file, s.size, nil, nil
	s.size += b.bytes
	return b, nil
}

// crowded reports whether memory has more sealed blocks than it should.
func (o *outbox) crowded() bool {
	return o.spool.Dir != "" && o.memory > o.spool.MemoryBytes
}

// floods reports whether spooling has fallen far behind.
func (o *outbox) floods() bool {
	return o.spool.Dir != "" && o.memory > o.spool.FloodBytes
}

// spoolFirst spools the oldest of the blocks in memory, of an outbox that is being restored.
func (o *outbox) spoolFirst() error {
	b, err := o.spool.write(o.sealed[o.spooled])
	if err == nil {
		o.replace(b)
	}
	return err
}

// replace puts b, which is on disk, in the place of the oldest block in memory, unless that has been
// dropped or trimmed meanwhile.
func (o *outbox) replace(b outboxBlock) {
	if o.spooled < len(o.sealed) && o.sealed[o.spooled].first == b.first {
		o.sealed[o.spooled] = b
		o.spooled++
		o.memory -= b.bytes
	}
}

// UseSpool makes the machine spool its outbox to disk. Call it before the machine is in use. From then on, call
// [Machine.SpoolOutbox] whenever [Machine.OutboxCrowded] delivers a value.
func (m *Machine) UseSpool(s Spool) {
	m.spool = s
	m.mu.state.outbox.spool.Spool = s
}

// OutboxCrowded returns a channel that delivers a value when there is work for [Machine.SpoolOutbox].
func (m *Machine) OutboxCrowded() <-chan struct{} { return m.crowded }

// SpoolOutbox moves blocks of the outbox to disk, oldest first, until memory holds no more than [Spool.MemoryBytes] of sealed
// blocks. Only one goroutine at a time may call it. It holds no lock while it waits for the disk. If a write fails,
// SpoolOutbox returns the error, the block stays in memory, and the call may be repeated.
func (m *Machine) SpoolOutbox() error {
	for {
		m.mu.RLock()
		o := m.mu.state.outbox
		if !o.crowded() || o.spooled == len(o.sealed) {
			m.mu.RUnlock()
			return nil
		}
		b := o.sealed[o.spooled].lend()
		m.mu.RUnlock()
		b, err := o.spool.write(b)
		if err != nil {
			return fmt.Errorf("spooling the outbox of shard %d: %w", m.config.Shard, err)
		}
		m.mu.Lock()
		o.replace(b) // after a restore meanwhile, o is not used any more
		m.mu.Unlock()
	}
}
