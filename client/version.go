package client

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Version identifies a write by the index of its log entry in each shard that it touched. When a read passes a Version to
// [AtLeast], the node answers only once it has applied those entries. The zero value asks for nothing.
type Version map[int]uint64

// ParseVersion parses the format of [Version.String], such as "0:1042,3:77". It returns nil for "", and an error for malformed
// text.
func ParseVersion(s string) (Version, error) {
	if s == "" {
		return nil, nil
	}
	v := Version{}
	for _, pair := range strings.Split(s, ",") {
		left, right, _ := strings.Cut(strings.TrimSpace(pair), ":")
		shard, err := strconv.ParseUint(left, 10, 31)
		if err != nil {
			return nil, fmt.Errorf("version %q: shard %q is not a number", s, left)
		}
		index, err := strconv.ParseUint(right, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("version %q: index %q is not a number", s, right)
		}
		v[int(shard)] = max(v[int(shard)], index)
	}
	return v, nil
}

// String gives the version as the headers carry it, shards in ascending order.
func (v Version) String() string {
	var text []byte
	for _, shard := range slices.Sorted(maps.Keys(v)) {
		if len(text) > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendInt(text, int64(shard), 10)
		text = append(text, ':')
		text = strconv.AppendUint(text, v[shard], 10)
	}
	return string(text)
}

// Merge returns the version that includes both v and other: for each shard, the higher index. It changes neither, but returns
// other itself if v is empty.
func (v Version) Merge(other Version) Version {
	if len(v) == 0 {
		return other
	}
	merged := maps.Clone(v)
	for shard, index := range other {
		merged[shard] = max(merged[shard], index)
	}
	return merged
}
