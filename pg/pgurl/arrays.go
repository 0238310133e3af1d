package pgurl

import (
	"encoding/binary"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"
)

// registerArrays has a connection encode a []string and a []int64 without the reflection and the copies that pgx takes for each
// element. Those would be a tenth of a node's work for a row.
func registerArrays(types *pgtype.Map) {
	for _, name := range []string{"_text", "_int8"} {
		usual, _ := types.TypeForName(name)
		types.RegisterType(&pgtype.Type{Name: name, OID: usual.OID, Codec: arrayCodec{usual.Codec}})
	}
}

type arrayCodec struct{ pgtype.Codec }

func (c arrayCodec) PlanEncode(types *pgtype.Map, oid uint32, format int16, value any) pgtype.EncodePlan {
	_, isTexts := value.([]string)
	_, isNumbers := value.([]int64)
	if format == pgtype.BinaryFormatCode && (isTexts && oid == pgtype.TextArrayOID || isNumbers && oid == pgtype.Int8ArrayOID) {
		return arrayPlan{}
	}
	return c.Codec.PlanEncode(types, oid, format, value)
}

type arrayPlan struct{}

func (arrayPlan) Encode(value any, dst []byte) ([]byte, error) {
	const lengthBytes, numberBytes = 4, 8
	if texts, ok := value.([]string); ok {
		if texts == nil {
			return nil, nil
		}
		size := 0
		for _, text := range texts {
			size += lengthBytes + len(text)
		}
		dst = slices.Grow(appendArrayHeader(dst, pgtype.TextOID, len(texts)), size)
		for _, text := range texts {
			dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(text))), text...)
		}
		return dst, nil
	}
	numbers := value.([]int64)
	if numbers == nil {
		return nil, nil
	}
	dst = slices.Grow(appendArrayHeader(dst, pgtype.Int8OID, len(numbers)), len(numbers)*(lengthBytes+numberBytes))
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(dst, numberBytes), uint64(n))
	}
	return dst, nil
}

// appendArrayHeader begins an array of one dimension without NULL, whose first index is 1.
func appendArrayHeader(dst []byte, elementOID uint32, length int) []byte {
	for _, field := range [...]uint32{1, 0, elementOID, uint32(length), 1} {
		dst = binary.BigEndian.AppendUint32(dst, field)
	}
	return dst
}
