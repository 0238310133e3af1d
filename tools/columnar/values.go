package columnar

import (
	"encoding/binary"
	"errors"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// values holds the values of a page or a dictionary, without nulls. Each page is decoded into the room of the one before.
type values struct {
	data    []byte
	bits    int      // of each; 0: offsets has their bounds
	offsets []uint32 // into data
}

var truths = [2][]byte{{0}, {1}}

// at returns the bytes of a value. A number is little-endian.
func (v *values) at(i int) []byte {
	switch v.bits {
	case 0:
		return v.data[v.offsets[i]:v.offsets[i+1]]
	case 1:
		return truths[v.data[i/8]>>(i%8)&1]
	}
	return v.data[i*v.bits/8:][:v.bits/8]
}

// decode decodes count values of a type.
func (v *values) decode(t parquet.Type, encoding format.Encoding, data []byte, count int) error {
	if err := checkEncoded(t, encoding, data, count); err != nil {
		return err
	}
	v.bits = bitsOf(t)
	size, as := (count*v.bits+7)/8, t
	switch {
	case encoding == format.Plain && v.bits > 0:
		data = data[:min(size, len(data))] // some writers pad a page
	case encoding == format.DeltaBinaryPacked && t.Kind() == parquet.Int32:
		// DuckDB computes these deltas in 64 bits, and others let them wrap at 32. The low half is right for both.
		as = parquet.Int64Type
	case encoding == format.DeltaByteArray && t.Kind() == parquet.FixedLenByteArray:
		as = parquet.ByteArrayType // to see each length
	}
	decoded, err := as.Decode(as.NewValues(v.data[:0], v.offsets[:0]), data, parquet.LookupEncoding(encoding))
	if err != nil {
		return err
	}
	if v.data, v.offsets = decoded.Data(); as.Kind() == parquet.Int64 && v.bits == 32 {
		v.data = lowHalves(v.data)
	}
	if len(v.data) < size || v.bits == 0 && len(v.offsets) <= count {
		return errShortPage
	}
	for i := 0; v.bits > 0 && i < len(v.offsets); i++ {
		if int(v.offsets[i]) != i*v.bits/8 {
			return errors.New("a value does not have the length of its type")
		}
	}
	return nil
}

// lowHalves cuts numbers of 64 bits to 32, in place.
func lowHalves(data []byte) []byte {
	for i := range len(data) / 8 {
		binary.LittleEndian.PutUint32(data[4*i:], binary.LittleEndian.Uint32(data[8*i:]))
	}
	return data[:len(data)/2]
}

// bitsOf returns the size in which a value is stored, 0 if it varies.
func bitsOf(t parquet.Type) int {
	return [...]int{
		parquet.Boolean: 1, parquet.Int32: 32, parquet.Int64: 64, parquet.Int96: 96, parquet.Float: 32, parquet.Double: 64,
		parquet.FixedLenByteArray: 8 * t.Length(),
	}[t.Kind()]
}
