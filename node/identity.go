package node

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"headcount/cluster"
	"headcount/internal/durable"
	"headcount/internal/lockfile"
	"headcount/transport"
)

// identity says whose a data directory is, how often its node has started, and which groups have
// data there. It is kept in identity.json, with a checksum, and in a copy.
type identity struct {
	ID       string   `json:"id"`
	Cluster  string   `json:"cluster"`  // the name of the cluster whose data this is
	Instance string   `json:"instance"` // 32 hexadecimal digits, drawn once
	Epoch    uint64   `json:"epoch"`    // starts so far, this one included
	Groups   []string `json:"groups"`   // opened before: their data must be there
	// Document is the cluster's, as this node last knew it. After a start the log yields it only once
	// the cluster group has a leader, and to find that one the nodes need each other's addresses. nil
	// before this node is in a cluster.
	Document *cluster.State `json:"document,omitempty"`
	// Invited are nodes that this one, which was restored or recovered, takes in once they answer.
	Invited []string `json:"invited,omitempty"`

	dir    string
	lock   *os.File
	mu     sync.Mutex                    // guards Groups, Document, Invited, and the file
	latest atomic.Pointer[cluster.State] // Document, for readers that must not wait for the disk
}

// openIdentity locks the data directory and counts this start.
func openIdentity(dir, id, cluster string) (*identity, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	who := &identity{ID: id, Cluster: cluster, dir: dir, lock: lock}
	if err := who.load(); err != nil {
		_ = lock.Close()
		return nil, err
	}
	return who, nil
}

func lockDir(dir string) (*os.File, error) {
	f, err := lockfile.Take(filepath.Join(dir, "LOCK"))
	if err != nil {
		return nil, fmt.Errorf("data directory %s: %w: stop it first", dir, err)
	}
	return f, nil
}

func (w *identity) load() error {
	if err := finishRebuild(w.dir); err != nil {
		return err
	}
	old, err := w.read()
	switch {
	case err != nil:
		return err
	case old == nil:
		var instance transport.Instance
		if _, err := rand.Read(instance[:]); err != nil {
			return err
		}
		w.Instance = hex.EncodeToString(instance[:])
	case old.ID != w.ID:
		return fmt.Errorf("data directory %s belongs to node %s, not %s: give each node its own", w.dir, old.ID, w.ID)
	case old.Cluster != w.Cluster:
		return fmt.Errorf("data directory %s belongs to cluster %q, not %q: give this node another one, or correct cluster.name", w.dir, old.Cluster, w.Cluster)
	default:
		w.Instance, w.Epoch, w.Groups, w.Document = old.Instance, old.Epoch, old.Groups, old.Document
		w.Invited = old.Invited
		w.latest.Store(old.Document)
	}
	w.Epoch++
	return w.save()
}

// copyEpochs is added to the epoch of the copy: versions that write none may have counted starts
// since, and an epoch that is used again makes new batches look like repeated ones.
const copyEpochs = 1 << 16

// read returns what is on disk, nil if the directory is new.
func (w *identity) read() (*identity, error) {
	old, err := readIdentity(w.path())
	if err == nil || errors.Is(err, os.ErrPermission) {
		return old, err
	}
	if spare, copyErr := readIdentity(w.copyPath()); copyErr == nil {
		spare.Epoch += copyEpochs
		return spare, nil
	}
	if _, groupsErr := os.Stat(filepath.Join(w.dir, "groups")); errors.Is(err, os.ErrNotExist) && errors.Is(groupsErr, os.ErrNotExist) {
		return nil, nil
	}
	return nil, fmt.Errorf("the node's identity is damaged, and so is its copy: let the node leave the cluster, "+
		"remove its data directory, and let it join anew: %w", err)
}

// checksumField begins the last field of the file. Its value is a CRC-32C of everything before it.
// Versions that do not know it ignore it, and leave none.
const checksumField = ",\n  \"checksum\": \""

func readIdentity(path string) (*identity, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if at := bytes.LastIndex(data, []byte(checksumField)); at >= 0 && !bytes.Equal(data, withChecksum(data[:at])) {
		return nil, fmt.Errorf("%s does not match its checksum", path)
	}
	who := new(identity)
	if err := json.Unmarshal(data, who); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if _, err := parseInstance(who.Instance); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return who, nil
}

// withChecksum ends a JSON object, which lacks its end, with the checksum.
func withChecksum(object []byte) []byte {
	sum := crc32.Checksum(object, crc32.MakeTable(crc32.Castagnoli))
	return fmt.Appendf(bytes.Clone(object), "%s%08x\"\n}", checksumField, sum)
}

// remember notes that a group has data here from now on.
func (w *identity) remember(group string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Contains(w.Groups, group) {
		return nil
	}
	w.Groups = append(w.Groups, group)
	return w.save()
}

// forget notes that a group's data is about to be deleted.
func (w *identity) forget(group string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.Groups, group)
	if i < 0 {
		return nil
	}
	w.Groups = slices.Delete(w.Groups, i, i+1)
	return w.save()
}

func (w *identity) knows(group string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.Groups, group)
}

func (w *identity) invites(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.Invited, id)
}

// keep stores the cluster's document if it is newer than the stored one: after a start the log
// yields all older ones again.
func (w *identity) keep(s *cluster.State) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.Birth == nil || w.Document != nil && s.Revision <= w.Document.Revision {
		return nil
	}
	w.Document = s
	w.Invited = slices.DeleteFunc(w.Invited, func(id string) bool { return s.Nodes[id].ID != "" })
	if err := w.save(); err != nil {
		return err
	}
	w.latest.Store(s)
	return nil
}

// newest returns this document, or the stored one if that is newer.
func (w *identity) newest(document *cluster.State) *cluster.State {
	if stored := w.latest.Load(); stored != nil && stored.Revision > document.Revision {
		return stored
	}
	return document
}

func (w *identity) path() string     { return filepath.Join(w.dir, "identity.json") }
func (w *identity) copyPath() string { return filepath.Join(w.dir, "identity-copy.json") }

// save replaces both files as a whole, and returns when they are on disk. The copy comes first, so
// that it is never the older one.
func (w *identity) save() error {
	data, err := json.MarshalIndent(w, "", "  ")
	if err != nil {
		return err
	}
	data = withChecksum(bytes.TrimSuffix(data, []byte("\n}")))
	if err := errors.Join(writeFileSync(w.copyPath(), data), writeFileSync(w.path(), data)); err != nil {
		return fmt.Errorf("keeping the node's identity: %w", err)
	}
	return nil
}

func writeFileSync(path string, data []byte) error {
	return durable.Replace(path, 0o600, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

func (w *identity) close() error { return w.lock.Close() }

func (w *identity) instance() transport.Instance {
	i, _ := parseInstance(w.Instance) // checked when loaded
	return i
}

func parseInstance(text string) (i transport.Instance, err error) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(i) {
		return i, fmt.Errorf("instance %q is not %d hexadecimal digits", text, 2*len(i))
	}
	return transport.Instance(b), nil
}
