package fastpath

import (
	"bytes"
	"net"
	"time"
)

// Request is a plain request. Its bytes are borrowed until [Handler.Serve] returns.
type Request struct {
	Target      Target
	ContentType []byte // of a PostUsers; empty if it is not given
	Body        []byte // of a PostUsers; not empty
	OrderBy     []byte // of a PostUsers: the value of its only parameter; nil if it has none

	Authorization []byte
	Sent          time.Time // see [SentAfter]
	Conn          net.Conn  // for [TLS]; not to be read or written
}

// Target is what a plain request is for.
type Target uint8

// The targets.
const (
	PostUsers Target = iota + 1
	GetCounts        // of all segments, as they are, in no other form than the plain one
)

const (
	lineEnd       = " HTTP/1.1\r\n"
	postUsersLine = "POST /users" + lineEnd
	postOrdered   = "POST /users?order_by="
	getCountsLine = "GET /segments/count" + lineEnd
)

// parse reads data that is exactly one plain request, or reports that it is not. What it takes,
// fasthttp would read alike. It does not change data.
func parse(data []byte) (Request, bool) {
	h, body, ok := parseHead(data, postUsersLine)
	var key []byte
	if !ok && bytes.HasPrefix(data, []byte(postOrdered)) {
		key, _, _ = bytes.Cut(data[len(postOrdered):], []byte(" "))
		h, body, ok = parseHead(data[len(postOrdered)+len(key):], lineEnd)
		ok = ok && isPlainKey(key)
	}
	if ok {
		return Request{Target: PostUsers, ContentType: h.contentType, Body: body, OrderBy: key, Authorization: h.authorization}, h.length > 0 && h.length == len(body)
	}
	h, rest, ok := parseHead(data, getCountsLine)
	return Request{Target: GetCounts, Authorization: h.authorization}, ok && len(rest) == 0 && h.length == 0 && !h.typed && !h.coded
}

// parseHead reads the head of a request that begins with a line, and returns what comes after it.
func parseHead(data []byte, line string) (h header, rest []byte, ok bool) {
	if len(data) < len(line) || string(data[:len(line)]) != line {
		return h, nil, false
	}
	for rest = data[len(line):]; ; {
		end := bytes.IndexByte(rest, '\n')
		if end < 1 || rest[end-1] != '\r' {
			return h, nil, false
		}
		field := rest[:end-1]
		rest = rest[end+1:]
		if len(field) == 0 {
			return h, rest, h.host
		}
		if !h.field(field) {
			return h, nil, false
		}
	}
}

// header is what the header of a plain request says.
type header struct {
	host        bool
	typed       bool
	contentType []byte
	coded       bool // asks for another coding than the plain one, or says that it may be
	length      int  // 0: not given

	authorization []byte
}

// field reads one line, and reports whether a plain request may have it.
func (h *header) field(line []byte) bool {
	colon := bytes.IndexByte(line, ':')
	if colon < 1 || !isPrintable(line) {
		return false
	}
	name, value := line[:colon], bytes.Trim(line[colon+1:], " \t")
	switch string(name) {
	case "Host", "host":
		known := h.host
		h.host = true
		return !known && isPlainHost(value)
	case "Content-Length", "content-length":
		known := h.length > 0
		h.length = parseLength(value)
		return !known && h.length > 0
	case "Content-Type", "content-type":
		known := h.typed
		h.typed, h.contentType = true, value
		return !known
	case "Connection", "connection":
		return bytes.EqualFold(value, keepAlive)
	case "Accept-Encoding", "accept-encoding":
		h.coded = true
		return true
	case "Authorization", "authorization":
		known := h.authorization != nil
		h.authorization = value
		return !known && len(value) > 0
	case "User-Agent", "user-agent":
		return !bytes.HasPrefix(value, []byte("Mozilla/")) // the routes judge what browsers send
	case "Accept", "accept", "Forwarded", "forwarded", "Via", "via", "traceparent", "tracestate":
		return true
	default:
		// X-Forwarded-For and the like: nothing here reads them.
		return len(name) > 2 && (name[0] == 'X' || name[0] == 'x') && name[1] == '-' && isToken(name)
	}
}

var (
	keepAlive = []byte("keep-alive")
	colon     = []byte(":")
)

// parseLength reads a decimal number without leading zeros, and returns 0 for anything else.
func parseLength(value []byte) (n int) {
	if len(value) == 0 || len(value) > 9 || value[0] == '0' {
		return 0
	}
	for _, b := range value {
		if !isDigit(b) {
			return 0
		}
		n = 10*n + int(b-'0')
	}
	return n
}

// isPrintable reports whether a header line is printable ASCII.
func isPrintable(line []byte) bool {
	for _, b := range line {
		if b < ' ' || b > '~' {
			return false
		}
	}
	return true
}

// isPlainHost reports whether a host is a name or an IPv4 address, with or without a port. What
// else a host may be, fasthttp judges.
func isPlainHost(host []byte) bool {
	name, port, _ := bytes.Cut(host, colon)
	for _, b := range port {
		if !isDigit(b) {
			return false
		}
	}
	for _, b := range name {
		if !isDigit(b) && !isLetter(b) && b != '-' && b != '.' {
			return false
		}
	}
	return len(name) > 0
}

func isPlainKey(key []byte) bool {
	for _, b := range key {
		if !isDigit(b) && !isLetter(b) && b != '-' && b != '_' && b != '.' && b != '@' {
			return false
		}
	}
	return len(key) > 0
}

func isToken(name []byte) bool {
	for _, b := range name {
		if !isDigit(b) && !isLetter(b) && b != '-' {
			return false
		}
	}
	return true
}

func isDigit(b byte) bool  { return b >= '0' && b <= '9' }
func isLetter(b byte) bool { return b|0x20 >= 'a' && b|0x20 <= 'z' }
