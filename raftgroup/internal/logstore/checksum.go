package logstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// entryChecksum is the first byte of an entry's extensions, and says that a CRC-32C follows.
const entryChecksum = 1

// checksum returns an entry's extensions: the checksum of everything that a replica acts on.
func checksum(l *raft.Log) []byte {
	const size = 5
	b := make([]byte, size, size+17)
	header := append(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, l.Index), l.Term), byte(l.Type))[size:]
	b[0] = entryChecksum
	binary.LittleEndian.PutUint32(b[1:], crc32.Update(crc32.Checksum(header, castagnoli), castagnoli, l.Data))
	return b[:size:size]
}

// addChecksums gives entries their checksums. Entries from a leader have them already, unless it runs
// a version that writes none.
func addChecksums(logs []*raft.Log) {
	for _, l := range logs {
		if len(l.Extensions) == 0 {
			l.Extensions = checksum(l)
		}
	}
}

// verify checks an entry against its checksum, which may be absent unless needsChecksum is set.
func verify(l *raft.Log, needsChecksum bool) error {
	if len(l.Extensions) == 0 && !needsChecksum {
		return nil
	}
	if !bytes.Equal(l.Extensions, checksum(l)) {
		return fmt.Errorf("entry %d does not match its checksum", l.Index)
	}
	return nil
}

// Verify checks an entry that came from another node. It accepts one without a checksum, as earlier
// versions send them.
func Verify(l *raft.Log) error { return verify(l, false) }
