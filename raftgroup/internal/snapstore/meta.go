package snapstore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"headcount/internal/durable"
)

// meta is a snapshot's meta.json: one line as Raft's file store writes it, and one with the checksum of that.
type meta struct {
	raft.SnapshotMeta
	// The checksums of the state. Processors have an instruction for CRC32C, and Raft's own, a CRC64, would take as long
	// as all the rest of a snapshot. It is read only from snapshots that have no other.
	CRC    []byte `json:",omitempty"`
	CRC32C []byte `json:",omitempty"`
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newCRC64() hash.Hash { return crc64.New(crc64.MakeTable(crc64.ECMA)) }

// sumLine returns the line that follows the JSON. Raft ignores it.
func sumLine(line []byte) []byte {
	return fmt.Appendf(nil, "crc32c %08x\n", crc32.Checksum(line, castagnoli))
}

func (s *Store) writeMeta(dir string, m *meta) error {
	line, err := json.Marshal(m)
	if err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(dir, metaFile))
	if err != nil {
		return err
	}
	line = append(line, '\n')
	_, err = file.Write(append(line, sumLine(line)...))
	return errors.Join(err, s.sync(file), file.Close())
}

// readMeta takes a file without the whole second line too, because earlier versions wrote that later or not at all.
func (s *Store) readMeta(id string) (*meta, error) {
	data, err := os.ReadFile(filepath.Join(s.dir, id, metaFile))
	if err != nil {
		return nil, err
	}
	m, end := new(meta), bytes.IndexByte(data, '\n')+1
	sum := sumLine(data[:end])
	if json.NewDecoder(bytes.NewReader(data)).Decode(m) != nil || !strings.HasPrefix(id, fmt.Sprintf("%d-%d-", m.Term, m.Index)) ||
		len(data) == end+len(sum) && !bytes.Equal(data[end:], sum) {
		return nil, fmt.Errorf("%s of snapshot %s is damaged", metaFile, id)
	}
	return m, nil
}

// openState opens the state of a snapshot, and first compares it with its checksum if asked to.
func (s *Store) openState(id string, check bool) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, err := s.readMeta(id)
	if err != nil {
		return nil, nil, err
	}
	file, err := os.Open(filepath.Join(s.dir, id, stateFile))
	if err != nil {
		return nil, nil, err
	}
	if check {
		sum, want := hash.Hash(crc32.New(castagnoli)), m.CRC32C
		if want == nil {
			sum, want = newCRC64(), m.CRC
		}
		// The section hides the file's WriteTo, which would read in smaller pieces, and leaves its offset alone.
		if _, err = io.CopyBuffer(sum, io.NewSectionReader(file, 0, 1<<62), make([]byte, 256<<10)); err == nil && !bytes.Equal(sum.Sum(nil), want) {
			err = fmt.Errorf("%s of snapshot %s does not match its checksum", stateFile, id)
		}
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return &m.SnapshotMeta, file, nil
}

// Redate gives a finished snapshot and its configuration another index. A crash in between leaves it damaged, so it is
// only for a group that is not in use yet.
func (s *Store) Redate(id string, index uint64) error {
	m, err := s.readMeta(id)
	if err != nil {
		return err
	}
	m.ID, m.Index, m.ConfigurationIndex = fmt.Sprintf("%d-%d-0", m.Term, index), index, index
	old := filepath.Join(s.dir, id)
	if err := s.writeMeta(old, m); err != nil {
		return err
	}
	return durable.Rename(old, filepath.Join(s.dir, m.ID))
}
