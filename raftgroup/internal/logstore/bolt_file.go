package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"headcount/internal/durable"
)

// boltValues are what a bbolt file holds beside the log, by bucket and key.
type boltValues map[string]map[string][]byte

// The buckets of raft-boltdb.
const (
	boltLogBucket  = "logs"
	boltConfBucket = "conf" // Raft's term and vote, and our logPlaceKey
)

// boltLockTimeout bounds the wait for a file that another process has locked.
const boltLockTimeout = 5 * time.Second

// readBolt reads and checks a bbolt file without using bbolt, which (v1.5.0) checks only the two meta
// pages. Damage to other pages makes it panic, fault, or allocate pages that are in use. bbolt can open
// any file that readBolt accepts. The result leaves out the log's entries.
func readBolt(path string) (boltValues, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	r := boltReader{file: file, used: make(map[uint64]bool), values: make(boltValues)}
	if err := r.read(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r.values, nil
}

type boltReader struct {
	file     io.ReaderAt
	pageSize uint64
	pages    uint64          // how many the file has, in use or free
	used     map[uint64]bool // the pages reached so far
	values   boltValues
}

const (
	boltPageHeader   = 16 // id (8 bytes), flags (2), count (2), overflow pages (4)
	boltMetaSize     = 64
	boltElement      = 16
	boltMagicVersion = 2<<32 | 0xED0CDAED
	boltNoFreelist   = 1<<64 - 1

	boltBranch, boltLeaf, boltFreelist = 1, 2, 16 // kinds of page
)

func (r *boltReader) read() error {
	meta := r.meta()
	if meta == nil {
		return errors.New("the file has no intact meta page")
	}
	root, freelist := binary.LittleEndian.Uint64(meta[16:]), binary.LittleEndian.Uint64(meta[32:])
	r.pages = binary.LittleEndian.Uint64(meta[40:])
	if _, err := r.subtree(root, nil, func(flags uint32, name, value []byte) error { return r.bucket(flags, string(name), value) }); err != nil {
		return err
	}
	if freelist == boltNoFreelist {
		return nil
	}
	return r.free(freelist)
}

// meta returns the newest intact meta page.
func (r *boltReader) meta() (newest []byte) {
	r.pageSize = uint64(os.Getpagesize())
	for id := range uint64(2) {
		page := make([]byte, boltPageHeader+boltMetaSize)
		if _, err := r.file.ReadAt(page, int64(id*r.pageSize)); err != nil {
			continue
		}
		meta, sum := page[boltPageHeader:], fnv.New64a()
		_, _ = sum.Write(meta[:56])
		size := uint64(binary.LittleEndian.Uint32(meta[8:]))
		if binary.LittleEndian.Uint64(meta) != boltMagicVersion || binary.LittleEndian.Uint64(meta[56:]) != sum.Sum64() {
			continue
		}
		r.pageSize = size
		if newest == nil || binary.LittleEndian.Uint64(meta[48:]) > binary.LittleEndian.Uint64(newest[48:]) {
			newest = meta
		}
	}
	return newest
}

// bucket reads one bucket. A small bucket is stored inline, in its parent's page.
func (r *boltReader) bucket(flags uint32, name string, value []byte) error {
	if flags != 1 || len(value) < 16 {
		return fmt.Errorf("%q is not a bucket", name)
	}
	values := make(map[string][]byte)
	r.values[name] = values
	visit := func(flags uint32, key, value []byte) error {
		if flags != 0 {
			return fmt.Errorf("bucket %q contains a nested bucket", name)
		}
		if name != boltLogBucket {
			values[string(key)] = bytes.Clone(value)
		}
		return nil
	}
	root := binary.LittleEndian.Uint64(value)
	var err error
	if root == 0 {
		_, err = r.elements(value[16:], nil, visit)
	} else {
		_, err = r.subtree(root, nil, visit)
	}
	return err
}

type boltVisitor func(flags uint32, key, value []byte) error

// subtree visits the leaves below a page, and returns their last key. No key may be lower than from.
func (r *boltReader) subtree(id uint64, from []byte, visit boltVisitor) (last []byte, err error) {
	page, err := r.page(id)
	if err != nil {
		return nil, err
	}
	return r.elements(page, from, visit)
}

// page reads a page, and fails if it was reached before.
func (r *boltReader) page(id uint64) ([]byte, error) {
	var header [boltPageHeader]byte
	if id < 2 || id >= r.pages {
		return nil, fmt.Errorf("there is no page %d", id)
	}
	if _, err := r.file.ReadAt(header[:], int64(id*r.pageSize)); err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	size := 1 + uint64(binary.LittleEndian.Uint32(header[12:]))
	if binary.LittleEndian.Uint64(header[:]) != id || size > r.pages-id {
		return nil, fmt.Errorf("page %d is damaged", id)
	}
	for i := range size {
		if r.used[id+i] {
			return nil, fmt.Errorf("page %d is used twice", id+i)
		}
		r.used[id+i] = true
	}
	page := make([]byte, size*r.pageSize)
	if _, err := r.file.ReadAt(page, int64(id*r.pageSize)); err != nil {
		return nil, fmt.Errorf("page %d: %w", id, err)
	}
	return page, nil
}

func (r *boltReader) elements(page, from []byte, visit boltVisitor) (last []byte, err error) {
	if len(page) < boltPageHeader {
		return nil, errors.New("a page is cut off")
	}
	kind, count := binary.LittleEndian.Uint16(page[8:]), int(binary.LittleEndian.Uint16(page[10:]))
	if kind != boltBranch && kind != boltLeaf || boltPageHeader+count*boltElement > len(page) {
		return nil, errors.New("a page is neither a branch nor a leaf")
	}
	last = from
	for i := range count {
		element := page[boltPageHeader+i*boltElement:]
		var key, value []byte
		if kind == boltBranch { // position and size of the key, and the page below
			key, _, err = boltSlices(element, element, element[4:], nil)
		} else { // flags, position, size of the key, size of the value
			key, value, err = boltSlices(element, element[4:], element[8:], element[12:])
		}
		if err != nil {
			return nil, err
		}
		if order := bytes.Compare(key, last); order < 0 || order == 0 && i > 0 {
			return nil, errors.New("the file's keys are out of order")
		}
		if kind == boltBranch {
			last, err = r.subtree(binary.LittleEndian.Uint64(element[8:]), key, visit)
		} else {
			last, err = key, visit(binary.LittleEndian.Uint32(element), key, value)
		}
		if err != nil {
			return nil, err
		}
	}
	return last, nil
}

// boltSlices returns an element's key and value, from the position and the sizes in its header.
func boltSlices(element, position, keySize, valueSize []byte) (key, value []byte, err error) {
	from := uint64(binary.LittleEndian.Uint32(position))
	middle := from + uint64(binary.LittleEndian.Uint32(keySize))
	to := middle
	if valueSize != nil {
		to += uint64(binary.LittleEndian.Uint32(valueSize))
	}
	if from < boltElement || to > uint64(len(element)) || middle == from {
		return nil, nil, errors.New("an element of a page is damaged")
	}
	return element[from:middle], element[middle:to], nil
}

// free checks the freelist: none of its pages may be in use.
func (r *boltReader) free(id uint64) error {
	page, err := r.page(id)
	if err != nil {
		return err
	}
	ids, count := page[boltPageHeader:], uint64(binary.LittleEndian.Uint16(page[10:]))
	if count == 0xFFFF {
		count, ids = binary.LittleEndian.Uint64(ids), ids[8:]
	}
	if binary.LittleEndian.Uint16(page[8:]) != boltFreelist || count > uint64(len(ids)/8) {
		return errors.New("the file's list of free pages is damaged")
	}
	for i := range count {
		id := binary.LittleEndian.Uint64(ids[8*i:])
		if id < 2 || id >= r.pages || r.used[id] {
			return fmt.Errorf("page %d is not free", id)
		}
		r.used[id] = true
	}
	return nil
}

// putBolt puts values into a bbolt file, in one transaction.
func putBolt(path string, values boltValues) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: boltLockTimeout})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for name, pairs := range values {
			bucket, err := tx.CreateBucketIfNotExists([]byte(name))
			if err != nil {
				return err
			}
			for key, value := range pairs {
				if err := bucket.Put([]byte(key), value); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return errors.Join(err, db.Close())
}

// replaceBolt atomically replaces a bbolt file by one that has only these values.
func replaceBolt(path string, values boltValues) error {
	unfinished := path + ".new"
	if err := os.RemoveAll(unfinished); err != nil {
		return err
	}
	if err := putBolt(unfinished, values); err != nil {
		return err
	}
	return errors.Join(os.Rename(unfinished, path), durable.SyncDir(filepath.Dir(path)))
}
