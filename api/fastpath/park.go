package fastpath

import (
	"io"
	"time"
)

// park hands the connection to the poller until the idle timeout passes, or until bytes arrive that are not a plain request. It
// puts the first of those bytes into p.
func (c *conn) park(p []byte) (woken int) {
	c.into = p
	if c.poller.add(c) != nil { // it is closed, or the system polls no more
		return wokenToRead
	}
	if c.server.closing.Load() {
		c.closeIfParked()
	}
	c.idle.Reset(c.server.http.IdleTimeout)
	defer c.idle.Stop()
	for {
		select {
		case woken := <-c.woken:
			return woken
		case <-c.idle.C:
			c.idle.Reset(c.endIfIdle())
		}
	}
}

// wake has the parked goroutine go on, if it is parked.
func (c *conn) wake(woken int) {
	if c.poller != nil && c.poller.remove(c) {
		c.woken <- woken
	}
}

// goOn resumes fasthttp's Read after parking, as if there had been no plain requests. It sets the read deadline that applies
// within a request. It reports a failed read as io.EOF, or fasthttp would send an error reply to a client that has sent nothing.
func (c *conn) goOn(woken int, p []byte) (int, error) {
	if woken == wokenToEnd {
		return 0, io.EOF
	}
	c.busy.Lock() // waits for the previous reply, which may have closed the connection
	defer c.busy.Unlock()
	if c.SetReadDeadline(time.Now().Add(c.server.http.ReadTimeout)) != nil {
		return 0, io.EOF
	}
	if woken != wokenToRead {
		return woken, nil
	}
	n, err := c.Conn.Read(p)
	if n == 0 {
		err = io.EOF
	}
	return n, err
}

// closeIfParked ends an idle connection when the server shuts down. fasthttp, which has seen no
// request of it, would take it for a new one, and give it seconds for its first.
func (c *conn) closeIfParked() {
	if c.poller == nil || !c.busy.TryLock() {
		return // the goroutine that replies will see that the server shuts down
	}
	defer c.busy.Unlock()
	if c.poller.remove(c) {
		c.woken <- wokenToEnd
		_ = c.cut() // at once: fasthttp no longer waits for what is answered from now on
	}
}

// endIfIdle ends the connection if its idle time is over, which began with the last reply, and
// returns what is left of it.
func (c *conn) endIfIdle() time.Duration {
	whole := c.server.http.IdleTimeout
	if !c.busy.TryLock() {
		return whole // a request is being answered
	}
	defer c.busy.Unlock()
	left := whole - time.Since(c.replied)
	if left <= 0 {
		c.wake(wokenToEnd)
		return whole
	}
	return left
}

// ready reads what has come, and answers it if it is a plain request. The poller calls it once for
// what has come: nothing may be left.
func (c *conn) ready() {
	if !c.busy.TryLock() { // a request has arrived before the reply to the previous one has left
		c.wake(wokenToRead)
		return
	}
	n, all := c.receive()
	if n > 0 && all && c.serve(c.poller.buffer[:n]) {
		return // the reply unlocks it
	}
	if n == 0 && !all {
		c.wake(wokenToRead)
	} else if n > 0 && c.poller.remove(c) {
		c.woken <- copy(c.into, c.poller.buffer[:n])
	}
	c.busy.Unlock()
}

// receive reads into the poller's buffer without waiting. all is false if the buffer is full or the connection has ended.
func (c *conn) receive() (n int, all bool) {
	if c.wire != nil {
		return c.wire.receive(c.poller.buffer[:c.room()], true)
	}
	c.pulled = -1
	_ = c.socket.Control(c.pull) // fails if it is closed
	return max(c.pulled, 0), c.pulled != 0 && c.pulled < c.room()
}

func (c *conn) pullRequest(fd uintptr) { c.pulled = readNow(fd, c.poller.buffer[:c.room()]) }

// room is how much the parked goroutine can take.
func (c *conn) room() int { return min(len(c.into), len(c.poller.buffer)) }
