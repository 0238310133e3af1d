// Package consistency formats, parses and merges consistency tokens. Replies to writes carry one in Headcount-Version; a read
// that sends it back in Headcount-Min-Version sees the write.
package consistency

import (
	"errors"
	"slices"
	"strconv"

	"headcount/api/internal/decode"
	"headcount/node"
)

// Token says how far a write reached: one index for each shard it touched, shards in ascending order.
type Token []node.ShardIndex

// tokenPartsMax bounds a token that a client sends.
const tokenPartsMax = 64

// Append appends the text form, such as "0:1042,3:77".
func (t Token) Append(dst []byte) []byte {
	for i, part := range t {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = AppendPart(dst, part)
	}
	return dst
}

// AppendPart appends the token of a write to one shard.
func AppendPart(dst []byte, part node.ShardIndex) []byte {
	dst = strconv.AppendUint(dst, uint64(part.Shard), 10)
	dst = append(dst, ':')
	return strconv.AppendUint(dst, part.Index, 10)
}

// Merge returns t with part included: the higher index of a shard wins.
func (t Token) Merge(part node.ShardIndex) Token {
	at, found := slices.BinarySearchFunc(t, part.Shard, func(s node.ShardIndex, shard uint32) int {
		return int(int64(s.Shard) - int64(shard))
	})
	if !found {
		return slices.Insert(t, at, part)
	}
	t[at].Index = max(t[at].Index, part.Index)
	return t
}

var (
	errTokenForm  = errors.New("is not of the form 0:1042,3:77: send the value of a write's Headcount-Version header")
	errTokenOrder = errors.New("must name each shard once, in ascending order")
	errTokenParts = errors.New("has more than 64 parts")
)

// Parse reads the text form and nothing else: no spaces, no signs, no leading zeros, each
// shard once and in ascending order, 1 to 64 parts. It reuses dst.
func Parse(dst Token, text []byte) (Token, error) {
	dst = dst[:0]
	for {
		shard, rest, ok := decode.CutNumber(text, 1<<32-1)
		if !ok || len(rest) == 0 || rest[0] != ':' {
			return nil, errTokenForm
		}
		index, rest, ok := decode.CutNumber(rest[1:], 1<<64-1)
		if !ok {
			return nil, errTokenForm
		}
		if len(dst) == tokenPartsMax {
			return nil, errTokenParts
		}
		if len(dst) > 0 && uint32(shard) <= dst[len(dst)-1].Shard {
			return nil, errTokenOrder
		}
		dst = append(dst, node.ShardIndex{Shard: uint32(shard), Index: index})
		if len(rest) == 0 {
			return dst, nil
		}
		if rest[0] != ',' {
			return nil, errTokenForm
		}
		text = rest[1:]
	}
}
