package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"headcount/raftgroup/internal/disk"
)

// A segment file of raft-wal is a header and then frames. Each append is a batch: its entries, the
// index if it fills the segment, and a commit frame with a checksum of all since the last one.
const (
	segmentHeaderSize = 32
	frameHeaderSize   = 8 // kind, three zeros, and the length or the checksum
)

// checkSegment verifies a segment. A sealed one must have all its entries. The last one may end in a torn
// batch that was never synced. A bad batch is damage instead if it has an entry that is known to be
// synced, or if an intact batch follows it.
//
// A torn batch is overwritten with zeros. Otherwise its remains would lie behind the next, shorter batch,
// and raft-wal (v0.4.2) could mistake them for another one.
func checkSegment(path string, info types.SegmentInfo, synced uint64) error {
	isLast := info.SealTime.IsZero()
	data, err := os.ReadFile(path)
	if err != nil && !(isLast && errors.Is(err, os.ErrNotExist) && info.BaseIndex > synced) { // a new segment may be listed before its file exists
		return err
	}
	entries, end := intactEntries(data)
	last := info.BaseIndex + entries - 1
	torn := trimZeros(data[end:])
	switch {
	case !isLast && last < info.MaxIndex, isLast && last < synced, isLast && len(torn) > 0 && hasBatch(data[end:]):
		return fmt.Errorf("entry %d is damaged", last+1)
	case isLast && len(torn) > 0:
		return clearFile(path, int64(end), len(torn))
	}
	return nil
}

// trimZeros cuts the zeros off the end, a page at a time: a new segment has megabytes of them.
func trimZeros(data []byte) []byte {
	for more := true; more; {
		data, more = bytes.CutSuffix(data, zeros[:4<<10])
	}
	return bytes.TrimRight(data, "\x00")
}

func clearFile(path string, offset int64, size int) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(make([]byte, size), offset)
	return errors.Join(err, disk.Fdatasync(file), file.Close())
}

// intactEntries counts the entries before the first damage, and says where their last batch ends.
func intactEntries(data []byte) (entries uint64, end int) {
	at := segmentHeaderSize
	for {
		n, commit := readBatch(data, end, at)
		if commit == 0 {
			return entries, end
		}
		entries += n
		end = commit + frameHeaderSize
		at = end
	}
}

// readBatch reads the batch whose first frame is at an offset, and whose checksum begins at from. It
// returns where the commit frame is, 0 if the batch is not intact.
func readBatch(data []byte, from, at int) (entries uint64, commit int) {
	for at >= 0 && at+frameHeaderSize <= len(data) {
		value := binary.LittleEndian.Uint32(data[at+4:])
		switch data[at] {
		case segment.FrameEntry:
			entries++
		case segment.FrameIndex:
		case segment.FrameCommit:
			if crc32.Checksum(data[from:at], castagnoli) != value {
				return 0, 0
			}
			return entries, at
		default:
			return 0, 0
		}
		at += frameHeaderSize + (int(value)+frameHeaderSize-1)&^(frameHeaderSize-1)
	}
	return 0, 0
}

// hasBatch looks for a commit frame with an intact batch behind it.
func hasBatch(data []byte) bool {
	for at := 0; at+frameHeaderSize <= len(data); at += frameHeaderSize {
		if binary.LittleEndian.Uint32(data[at:]) != uint32(segment.FrameCommit) {
			continue
		}
		if entries, _ := readBatch(data, at+frameHeaderSize, at+frameHeaderSize); entries > 0 {
			return true
		}
	}
	return false
}
