package columnar

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

const (
	trailerBytes   = 8        // the length of the footer, and the magic
	footerBytesMax = 64 << 20 // about half a million column chunks
	depthMax       = 64       // of the footer's structures, and of the schema: parquet-go recurses without a bound
)

var compact thrift.CompactProtocol

// checkFooter refuses a footer that parquet-go cannot be trusted with.
func checkFooter(from io.ReaderAt, size int64) error {
	var trailer [trailerBytes]byte
	if size >= trailerBytes {
		if _, err := io.ReadFull(io.NewSectionReader(from, size-trailerBytes, trailerBytes), trailer[:]); err != nil {
			return err
		}
	}
	length := int64(binary.LittleEndian.Uint32(trailer[:]))
	switch magic := string(trailer[4:]); {
	case magic == EncryptedMagic:
		return errEncrypted
	case magic != Magic:
		return errors.New("it begins like a Parquet file, and does not end like one: is the file complete?")
	case length > size-trailerBytes:
		return damaged(fmt.Errorf("its footer claims %d bytes", length))
	case length > footerBytesMax:
		return fmt.Errorf("its footer has more than %d MiB: write the file with fewer columns, or with larger row groups", footerBytesMax>>20)
	}
	encoded := make([]byte, length)
	if _, err := from.ReadAt(encoded, size-trailerBytes-length); err != nil {
		return err
	}
	if err := checkNesting(compact.NewReaderFromBytes(encoded), thrift.STRUCT, depthMax); err != nil {
		return damaged(fmt.Errorf("footer: %w", err))
	}
	var footer format.FileMetaData
	if err := thrift.NewDecoder(compact.NewReaderFromBytes(encoded)).Decode(&footer); err != nil {
		return damaged(fmt.Errorf("footer: %w", err))
	}
	if depthOf(footer.Schema) > depthMax {
		return damaged(errors.New("its schema is nested too deeply"))
	}
	if footer.EncryptionAlgorithm.Value != nil {
		return errEncrypted
	}
	return nil
}

// checkNesting reads past a Thrift value that has at most so many levels.
func checkNesting(from thrift.Reader, kind thrift.Type, levels int) (err error) {
	if levels == 0 {
		return errors.New("it is nested too deeply")
	}
	switch kind {
	case thrift.STRUCT:
		for err == nil {
			var field thrift.Field
			if field, err = from.ReadField(); err != nil || field.Type == thrift.STOP {
				break
			}
			if field.Type != thrift.TRUE && field.Type != thrift.FALSE { // these are their own values
				err = checkNesting(from, field.Type, levels-1)
			}
		}
	case thrift.LIST:
		var list thrift.List
		for list, err = from.ReadList(); err == nil && list.Size > 0; list.Size-- {
			err = checkNesting(from, list.Type, levels-1)
		}
	case thrift.TRUE, thrift.FALSE, thrift.I8:
		_, err = from.ReadInt8()
	case thrift.I16, thrift.I32, thrift.I64:
		_, err = from.ReadInt64()
	case thrift.DOUBLE:
		_, err = from.ReadFloat64()
	case thrift.BINARY:
		_, err = from.ReadBytes()
	default:
		err = fmt.Errorf("it has a value of type %d, which Parquet does not use", kind)
	}
	return err
}

// depthOf returns the depth of a schema, which lists its tree in pre-order.
func depthOf(schema []format.SchemaElement) (depth int) {
	var open []int32 // for each group above an element, its children that are still to come
	for _, element := range schema {
		for len(open) > 0 && open[len(open)-1] <= 0 {
			open = open[:len(open)-1]
		}
		if len(open) > 0 {
			open[len(open)-1]--
		}
		open = append(open, element.NumChildren.V)
		depth = max(depth, len(open))
	}
	return depth
}
