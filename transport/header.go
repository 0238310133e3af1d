package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// Every connection begins with a header from the side that dialled:
//
//	magic     4 bytes, the protocol and its version
//	carries   1 byte
//	group     4 bytes, little endian; 0 for requests
//	instance  16 bytes: the node instance meant, zero when the dialler does not know
//	cluster   1 byte length, then the name
//	node      1 byte length, then the ID of the node meant; empty when any will do
//	target    of a tunnel only: the ID and the address of the node at its far end, each like node
//
// and the answer to it: 1 byte length of a refusal, 0 to go on, then its text. In a tunnel,
// a whole connection to the target follows, with its own TLS and header.

var magic = [4]byte{'H', 'C', 'P', 2}

const (
	carriesRequests     = 1
	carriesRaft         = 2
	carriesRaftRequests = 3 // of the kinds from [KindRaft] to 127
	carriesTunnel       = 4 // a connection to another node

	handshakeTimeout = 5 * time.Second
	headerFixedBytes = 4 + 1 + 4 + 16
)

// Instance identifies one life of a node's data directory. The zero Instance
// stands for "not known".
type Instance [16]byte

type header struct {
	carries  byte
	group    uint32
	instance Instance
	cluster  string
	node     string

	target, targetAddress string // of a tunnel
}

// ErrRefused is wrapped by the error of a dial that the peer refused.
var ErrRefused = errors.New("peer refused the connection")

// refusal is what the peer has said with [ErrRefused].
type refusal string

func (r refusal) Error() string { return string(r) }

// ErrTLS is wrapped by the error of a dial whose TLS failed.
var ErrTLS = errors.New("TLS failed")

func (h header) isRaft() bool { return h.carries == carriesRaft || h.carries == carriesRaftRequests }

func (h header) append(b []byte) []byte {
	b = append(b, magic[:]...)
	b = append(b, h.carries)
	b = binary.LittleEndian.AppendUint32(b, h.group)
	b = append(b, h.instance[:]...)
	b = appendName(appendName(b, h.cluster), h.node)
	if h.carries == carriesTunnel {
		b = appendName(appendName(b, h.target), h.targetAddress)
	}
	return b
}

func appendName(b []byte, name string) []byte {
	name = name[:min(len(name), 255)]
	return append(append(b, byte(len(name))), name...)
}

func readHeader(r io.Reader) (h header, err error) {
	var fixed [headerFixedBytes]byte
	if _, err = io.ReadFull(r, fixed[:]); err != nil {
		return h, err
	}
	if [4]byte(fixed[:4]) != magic {
		return h, errors.New("this is Headcount's peer port, and the client did not speak the peer protocol")
	}
	h.carries = fixed[4]
	h.group = binary.LittleEndian.Uint32(fixed[5:])
	h.instance = Instance(fixed[9:25])
	if h.cluster, err = readName(r); err != nil {
		return h, err
	}
	if h.node, err = readName(r); err != nil || h.carries != carriesTunnel {
		return h, err
	}
	if h.target, err = readName(r); err != nil {
		return h, err
	}
	h.targetAddress, err = readName(r)
	return h, err
}

func readName(r io.Reader) (string, error) {
	var length [1]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return "", err
	}
	name := make([]byte, length[0])
	_, err := io.ReadFull(r, name)
	return string(name), err
}

// introduce sends the header and waits for the peer to accept it.
func introduce(conn net.Conn, h header) error {
	if _, err := conn.Write(h.append(nil)); err != nil {
		return err
	}
	var length [1]byte
	if _, err := io.ReadFull(conn, length[:]); err != nil {
		if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" { // in TLS 1.3 it comes after the handshake
			return fmt.Errorf("%w: %w: the peer's log says why", ErrTLS, err)
		}
		return fmt.Errorf("waiting for the peer to accept: %w", err)
	}
	if length[0] != 0 {
		text := make([]byte, length[0])
		if _, err := io.ReadFull(conn, text); err != nil {
			return err
		}
		return fmt.Errorf("%w: %w", ErrRefused, refusal(text))
	}
	return nil
}

func accept(conn net.Conn) error {
	if _, err := conn.Write([]byte{0}); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

func refuse(conn net.Conn, reason string) {
	// The connection is given up in any case: an error here changes nothing.
	_, _ = conn.Write(appendName(nil, reason))
	_ = conn.Close()
}
