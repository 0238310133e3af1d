package consistency

import (
	"slices"
	"strings"
	"testing"

	"headcount/node"
)

func FuzzConsistencyToken(f *testing.F) {
	for _, seed := range []string{
		"", "0:1042,3:77", "0:0", "00:1", "1:01", "+1:2", "1:-2", "1:2,", ",", "1", "1:", ":1", "4294967295:18446744073709551615",
		"4294967296:1", "2:1,1:1", "1:1,1:1", strings.Repeat("0:1,", 70), "0:1 ", "0:1;1:2",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		token, err := Parse(nil, []byte(text))
		if err != nil {
			return
		}
		if back := string(token.Append(nil)); back != text {
			t.Fatalf("%q came back as %q", text, back)
		}
		if len(token) == 0 || len(token) > tokenPartsMax {
			t.Fatalf("%q has %d parts", text, len(token))
		}
	})
}

func TestATokenHasAtMost64Parts(t *testing.T) {
	var token Token
	for shard := range uint32(64) {
		token = append(token, node.ShardIndex{Shard: shard * 3, Index: uint64(shard)})
	}
	got, err := Parse(nil, token.Append(nil))
	if err != nil || !slices.Equal(got, token) {
		t.Errorf("%v, %v", got, err)
	}
	token = append(token, node.ShardIndex{Shard: 1000, Index: 1})
	if got, err := Parse(nil, token.Append(nil)); err != errTokenParts {
		t.Errorf("%v, %v", got, err)
	}
}

func TestMergeKeepsTheHighestIndexOfEachShard(t *testing.T) {
	var token Token
	for _, part := range [][2]uint64{{3, 7}, {0, 1}, {3, 9}, {1<<32 - 1, 2}, {3, 8}, {0, 2}, {1, 5}} {
		token = token.Merge(node.ShardIndex{Shard: uint32(part[0]), Index: part[1]})
	}
	if got, want := string(token.Append(nil)), "0:2,1:5,3:9,4294967295:2"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
