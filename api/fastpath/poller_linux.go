package fastpath

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// pollerEvents is how many connections a poller learns of at once.
	pollerEvents = 64
	// pollerBytes is the longest request that a poller reads, in bytes.
	pollerBytes = 8 << 10
)

// pollers returns the process's pollers, one for each processor that Go uses. They run until the process ends. There are none if
// the system has no epoll, or no file descriptors left.
var pollers = sync.OnceValues(startPollers)

// poller reads parked connections into one buffer, in one goroutine. It waits with epoll(7), of
// which Go's own poller tells it. A connection is added by its goroutine, and removed before that
// goes on or the socket is closed.
type poller struct {
	epoll  *os.File
	fd     int // of the epoll instance
	buffer []byte

	mu     sync.Mutex      // also held during calls of epoll_ctl
	parked map[int32]*conn // by file descriptor: what epoll looks at
}

func startPollers() ([]*poller, error) {
	all := make([]*poller, runtime.GOMAXPROCS(0))
	for i := range all {
		fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
		if err != nil {
			return nil, fmt.Errorf("epoll_create1: %w", err)
		}
		if err := unix.SetNonblock(fd, true); err != nil { // or Go's poller does not take it
			return nil, fmt.Errorf("fcntl: %w", err)
		}
		all[i] = &poller{
			epoll: os.NewFile(uintptr(fd), "epoll"), fd: fd,
			buffer: make([]byte, pollerBytes), parked: map[int32]*conn{},
		}
	}
	for _, p := range all {
		go p.run()
	}
	return all, nil
}

// run reads for ever. It does so within one Read of epoll, which calls the function each time that
// Go's poller tells of something new. In between other goroutines run, whose sockets Go's poller
// looks at only when a goroutine waits.
func (p *poller) run() {
	events, ready := make([]unix.EpollEvent, pollerEvents), make([]*conn, pollerEvents)
	epoll, err := p.epoll.SyscallConn()
	if err == nil {
		err = epoll.Read(func(uintptr) bool {
			for n := pollerEvents; n == pollerEvents; { // there may be more
				n = p.poll(events, ready)
				for i, c := range ready[:n] {
					switch {
					case c == nil:
					case events[i].Events == unix.EPOLLIN:
						c.ready()
					default: // the client has sent its last: there may be an end to be read behind it
						c.wake(wokenToRead)
					}
				}
			}
			return false
		})
	}
	panic(fmt.Sprintf("the connections cannot be read any more: %v", err))
}

// poll fills ready with the n connections that are readable. An element is nil if its connection was removed meanwhile.
func (p *poller) poll(events []unix.EpollEvent, ready []*conn) (n int) {
	n, err := unix.EpollWait(p.fd, events, 0)
	if err != nil {
		panic(fmt.Sprintf("the connections cannot be read any more: epoll_wait: %v", err))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, e := range events[:n] {
		ready[i] = p.parked[e.Fd]
	}
	return n
}

// add has the poller read c, unless that is closed.
func (p *poller) add(c *conn) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.state.Load() == stateClosed { // its descriptor may belong to another connection by now
		return net.ErrClosed
	}
	err := p.control(unix.EPOLL_CTL_ADD, c)
	if err == nil {
		p.parked[c.fd] = c
	}
	return err
}

// remove stops polling c, and reports whether c was still polled. Of several concurrent callers exactly one gets true, and that
// caller wakes the parked goroutine.
func (p *poller) remove(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.parked[c.fd] != c {
		return false
	}
	delete(p.parked, c.fd)
	_ = p.control(unix.EPOLL_CTL_DEL, c) // cannot fail: it is there
	return true
}

// control changes what epoll looks at. It fails if the socket is closed.
func (p *poller) control(operation int, c *conn) (err error) {
	closed := c.socket.Control(func(fd uintptr) {
		err = unix.EpollCtl(p.fd, operation, int(fd), &unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP, Fd: int32(fd)})
	})
	if closed != nil {
		return closed
	}
	return err
}

// readNow reads what is there: 0 bytes at the end, and -1 if nothing has come.
func readNow(fd uintptr, p []byte) int {
	for {
		n, err := syscall.Read(int(fd), p)
		switch err {
		case nil:
			return n
		case syscall.EINTR:
		case syscall.EAGAIN:
			return -1
		default:
			return 0
		}
	}
}

// writeNow writes as much of head and body as the socket takes without blocking.
func writeNow(fd uintptr, head, body []byte) (n int) {
	if body == nil {
		n, _ = syscall.Write(int(fd), head)
	} else {
		n, _ = unix.Writev(int(fd), [][]byte{head, body})
	}
	return max(n, 0)
}
