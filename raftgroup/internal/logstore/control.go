package logstore

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"sync"

	"github.com/hashicorp/go-hclog"

	"headcount/internal/durable"
	"headcount/raftgroup/internal/disk"
)

// control is a small file that says what a group's other files hold, like PostgreSQL's pg_control. It
// reveals damage to them, and has copies from which the bbolt files can be repaired. It is never stale:
// see [disk.ControlFile].
//
//	offset 0   the [mark]
//	4 KiB      two slots for a [controlState], written in turn so that a torn write leaves the other
//	           one; each is synced before the change that it describes
type control struct {
	file *os.File
	mark *mark

	mu    sync.Mutex
	state controlState
}

type controlState struct {
	Writes        uint64                // counts the states written: the slot with more is newer
	ChecksumsFrom uint64                // all entries from this index on have a checksum; 0: unknown
	Files         map[string]boltValues // what the bbolt files hold, or are about to
}

const (
	controlSlots = 4 << 10   // offset of the first
	controlSlot  = 256 << 10 // size: enough for the names of 800 segments
)

// openControl returns a control that must be closed unless it is nil, also beside an error.
func openControl(dir, witness string) (*control, error) {
	dir = filepath.Join(dir, disk.RetiredDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, disk.ControlFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	c := &control{file: file}
	if c.mark, err = openMark(file, witness); err != nil {
		return c, err
	}
	slots := 0
	for slot := range int64(2) {
		var state controlState
		if payload := readRecord(file, controlSlots+slot*controlSlot, controlSlot); payload == nil || json.Unmarshal(payload, &state) != nil {
			continue
		}
		slots++
		if state.Writes > c.state.Writes {
			c.state = state
		}
	}
	if slots < 2 {
		c.state.Files = nil // the damaged slot may have had newer copies
	} else if c.state.Writes < readNumbers(c.mark.witness, writesAt)[0] { // it may have forgotten a vote, and would undo later changes
		return c, disk.Damagef("%s is an older copy of what this node has written", file.Name())
	}
	return c, errors.Join(durable.SyncDir(dir), durable.SyncDir(filepath.Dir(dir)))
}

// readRecord returns the record at an offset, or nil if it is not intact.
func readRecord(file *os.File, offset, size int64) []byte {
	header := make([]byte, 8)
	if _, err := file.ReadAt(header, offset); err != nil {
		return nil
	}
	length := int64(binary.LittleEndian.Uint32(header))
	if length == 0 || length > size-8 {
		return nil
	}
	payload := make([]byte, length)
	if _, err := file.ReadAt(payload, offset+8); err != nil || crc32.Checksum(payload, castagnoli) != binary.LittleEndian.Uint32(header[4:]) {
		return nil
	}
	return payload
}

func writeRecord(file *os.File, offset int64, payload []byte) error {
	record := make([]byte, 8, 8+len(payload))
	binary.LittleEndian.PutUint32(record, uint32(len(payload)))
	binary.LittleEndian.PutUint32(record[4:], crc32.Checksum(payload, castagnoli))
	_, err := file.WriteAt(append(record, payload...), offset)
	return err
}

// set notes what a bbolt file is about to hold. nil means that this is unknown.
func (c *control) set(path string, values boltValues) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	files := maps.Clone(c.state.Files)
	if files == nil {
		files = make(map[string]boltValues)
	}
	files[filepath.Base(path)] = values
	c.state.Files = files
	return c.save()
}

// save writes the state to the slot that has the older one.
func (c *control) save() error {
	c.state.Writes++
	payload, err := json.Marshal(c.state)
	if err == nil && len(payload) > controlSlot-8 {
		c.state.Files = nil // without copies the files are as safe as bbolt makes them
		payload, err = json.Marshal(c.state)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(writeRecord(c.file, controlSlots+int64(c.state.Writes%2)*controlSlot, payload), disk.Fdatasync(c.file)); err != nil {
		return err
	}
	return writeNumbers(c.mark.witness, writesAt, c.state.Writes)
}

// checksumsFrom returns the index from which all entries have a checksum, or 0 if that is unknown.
func (c *control) checksumsFrom() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.ChecksumsFrom
}

// begin rewrites both slots and the mark, once the log is known to be intact and to end at last, and the newest
// snapshot at covered.
func (c *control) begin(last, covered uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.ChecksumsFrom == 0 {
		c.state.ChecksumsFrom = last + 1
	}
	return errors.Join(c.save(), c.save(), c.mark.set(max(last, covered)))
}

// mend makes a bbolt file agree with its copy. A damaged file is rebuilt, unless it also holds the log.
// The error is a [disk.Damage] if the file cannot be repaired.
func (c *control) mend(path string, logger hclog.Logger) error {
	want := c.copy(path)
	got, err := readBolt(path)
	switch {
	case err != nil && !disk.IsDamage(err):
		return err
	case err != nil && (want == nil || holdsLog(want)):
		return disk.Damagef("%v", err)
	case err != nil:
		logger.Warn("a damaged file is restored from its second copy", "error", err)
		return replaceBolt(path, want)
	case want == nil:
		return c.set(path, got)
	case !reflect.DeepEqual(got, want):
		logger.Warn("a file lacks its latest update, and is restored from its second copy", "path", path)
		return putBolt(path, want)
	}
	return nil
}

// copy returns what a bbolt file should hold, nil if that is not known.
func (c *control) copy(path string) boltValues {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Files[filepath.Base(path)]
}

func (c *control) close() error {
	if c.mark.witness == nil {
		return c.file.Close()
	}
	return errors.Join(c.file.Close(), c.mark.witness.Close())
}
