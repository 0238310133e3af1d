package fastpath

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

// Response is the reply to a plain request.
type Response struct {
	Time        time.Time // when it was made
	Status      int
	ContentType []byte
	Fields      []byte // further header fields, each a line with its end
	Body        []byte // shared: nobody changes it any more
	Close       bool   // the connection ends after it
}

// smallBody is the largest body, in bytes, that is copied behind its header. That is faster than passing the kernel a second
// buffer.
const smallBody = 1 << 10

// append appends the header, in the form that fasthttp gives to the replies of the routes.
func (r *Response) append(dst []byte, server string, date []byte) []byte {
	dst = append(dst, "HTTP/1.1 "...)
	dst = strconv.AppendInt(dst, int64(r.Status), 10)
	dst = append(dst, ' ')
	dst = append(dst, http.StatusText(r.Status)...)
	dst = append(dst, "\r\nServer: "...)
	dst = append(dst, server...)
	dst = append(dst, "\r\nDate: "...)
	dst = append(dst, date...)
	dst = append(dst, "\r\nContent-Type: "...)
	dst = append(dst, r.ContentType...)
	dst = append(dst, "\r\nContent-Length: "...)
	dst = strconv.AppendInt(dst, int64(len(r.Body)), 10)
	dst = append(dst, "\r\n"...)
	dst = append(dst, r.Fields...)
	if r.Close {
		dst = append(dst, "Connection: close\r\n"...)
	}
	return append(dst, "\r\n"...)
}

// date is the present second as a Date header has it, formatted once a second.
type date struct{ last atomic.Pointer[datedSecond] }

type datedSecond struct {
	second int64
	text   []byte
}

func (d *date) at(now time.Time) []byte {
	last := d.last.Load()
	if last == nil || last.second != now.Unix() {
		last = &datedSecond{now.Unix(), now.UTC().AppendFormat(nil, http.TimeFormat)}
		d.last.Store(last)
	}
	return last.text
}
