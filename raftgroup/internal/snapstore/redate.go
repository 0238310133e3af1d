package snapstore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"headcount/internal/durable"
)

// Redate gives a finished snapshot and its configuration another index. A crash in between leaves it damaged, so it is
// only for a group that is not in use yet.
func (s *Store) Redate(id string, index uint64) error {
	var meta struct { // as Raft's file store writes it
		raft.SnapshotMeta
		CRC []byte
	}
	old := filepath.Join(s.dir, id)
	data, err := os.ReadFile(filepath.Join(old, metaFile))
	if err != nil {
		return err
	}
	if err := json.NewDecoder(bytes.NewReader(data)).Decode(&meta); err != nil {
		return err
	}
	meta.ID, meta.Index, meta.ConfigurationIndex = fmt.Sprintf("%d-%d-0", meta.Term, index), index, index
	if data, err = json.Marshal(meta); err != nil {
		return err
	}
	data = append(data, '\n')
	file, err := os.OpenFile(filepath.Join(old, metaFile), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(append(data, metaSum(data)...))
	if err := errors.Join(err, s.sync(file), file.Close()); err != nil {
		return err
	}
	return durable.Rename(old, filepath.Join(s.dir, meta.ID))
}
