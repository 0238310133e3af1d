package backup

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"headcount/cluster"
)

// Whatever byte is changed, and wherever a backup is cut, it is refused or reads as it was written.
func TestDamageIsFound(t *testing.T) {
	header := Header{Cluster: "test", Document: &cluster.State{Birth: &cluster.Birth{
		Incarnation: strings.Repeat("a", 32), HashKey: make([]byte, 16), Shards: 2, BucketSeconds: 60,
	}}}
	shard := func(text string) func(io.Writer) error {
		return func(w io.Writer) error { _, err := io.WriteString(w, text); return err }
	}
	var file bytes.Buffer
	if err := Write(&file, header, []func(io.Writer) error{shard("first"), shard("second")}); err != nil {
		t.Fatal(err)
	}
	read := func(data []byte) (same bool, err error) {
		r, err := NewReader(bytes.NewReader(data))
		if err != nil {
			return false, err
		}
		var shards []string
		take := func(from io.ReadCloser) error {
			text, err := io.ReadAll(from)
			shards = append(shards, string(text))
			return err
		}
		err = errors.Join(r.Shard(take), r.Shard(take), r.End())
		return reflect.DeepEqual(r.Header, header) && slices.Equal(shards, []string{"first", "second"}), err
	}
	if same, err := read(file.Bytes()); !same || err != nil {
		t.Fatalf("without damage: %v, %v", same, err)
	}
	for i := range file.Len() {
		changed := bytes.Clone(file.Bytes())
		changed[i] ^= 1 << (i % 8)
		if same, err := read(changed); !same && err == nil {
			t.Errorf("a change of byte %d is not found", i)
		}
		if _, err := read(file.Bytes()[:i]); err == nil {
			t.Errorf("a cut at byte %d is not found", i)
		}
	}
}
