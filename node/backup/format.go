// Package backup writes and reads the files from which a cluster is restored: see [Write] and [NewReader]. A [Dir] keeps the
// latest backups in a directory.
//
// A backup is one zstd frame with a checksum. It holds
//
//	headcount backup 1\n
//	the [Header], as a line of JSON
//	the snapshot of each shard (package fsm), in the chunks of HTTP/1.1
//
// Nothing in it needs a length to be known in advance, so it can be piped. Whatever ends it early leaves a
// frame without its end.
//
// Together, the header and the snapshots hold the memberships, the outbox with its window, the history, suppressions, order
// values, saved audiences, watches, the replicated settings and the hash key.
package backup

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http/httputil"
	"time"

	"github.com/klauspost/compress/zstd"

	"headcount/cluster"
)

const (
	magic          = "headcount backup 1\n"
	headerBytesMax = 2 << 20   // saved audiences take up to a third
	windowBytes    = 128 << 10 // hashes do not repeat, so a larger one finds little more
)

// Header describes a backup.
type Header struct {
	Cluster  string         `json:"cluster"` // the cluster's name
	At       time.Time      `json:"at"`
	Document *cluster.State `json:"document"`
	// Diverged has a bit for each shard that was recovered from a replica with writes which its cluster had lost.
	Diverged uint64 `json:"diverged,omitempty"`
}

// Write writes a backup with the header h. Each function in shards writes the snapshot of one shard.
func Write(to io.Writer, h Header, shards []func(io.Writer) error) error {
	header, err := json.Marshal(h)
	if err != nil {
		return err
	}
	packed, err := zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowBytes))
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(packed, "%s%s\n", magic, header); err != nil {
		return err
	}
	for _, write := range shards {
		chunks := httputil.NewChunkedWriter(packed)
		if err := errors.Join(write(chunks), chunks.Close()); err != nil {
			return err
		}
	}
	return packed.Close()
}

// Reader reads a backup from front to back. Do not trust the data until [Reader.End] has verified the checksum.
type Reader struct {
	Header
	content *bufio.Reader
}

// NewReader reads the header.
func NewReader(from io.Reader) (*Reader, error) {
	packed, err := zstd.NewReader(from, zstd.WithDecoderConcurrency(1)) // so it starts nothing that had to be closed
	if err != nil {
		return nil, err
	}
	r := &Reader{content: bufio.NewReaderSize(packed, headerBytesMax)}
	if line, err := r.content.ReadSlice('\n'); string(line) != magic {
		return nil, errors.Join(errors.New("the file is not a backup, is damaged, or was written by a newer release"), err)
	}
	line, err := r.content.ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(line, &r.Header)
	}
	if d := r.Document; err == nil && (d == nil || d.Birth == nil || len(d.Birth.HashKey) != 16 || len(d.Birth.Incarnation) != 32 || d.Birth.BucketSeconds < 1) {
		err = errors.New("the backup's header does not describe a valid cluster")
	}
	return r, damaged(err)
}

// Shard calls read with the snapshot of the next shard. read must consume it to its end.
func (r *Reader) Shard(read func(io.ReadCloser) error) error {
	return damaged(read(io.NopCloser(httputil.NewChunkedReader(r.content))))
}

// End reads what is left, and compares the checksum.
func (r *Reader) End() error {
	_, err := r.content.WriteTo(io.Discard)
	return damaged(err)
}

func damaged(err error) error {
	if err != nil {
		return fmt.Errorf("the backup is damaged or incomplete: %w", err)
	}
	return nil
}
