package heavy

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"time"
)

// mostTurnstiles limits the number of turnstiles, each of which holds a pipe. A few are enough, because passing one
// takes only microseconds unless all processors are busy.
const mostTurnstiles = 8

// turnstiles is a pool of pipes through which background work yields to requests that have arrived over TCP.
// runtime.Gosched is not enough, because Go's scheduler polls the network only when no goroutine is runnable, or every
// 10 ms. Instead, the goroutine writes to a pipe and waits for the poller to report it readable. The poll that wakes it
// also finds every ready connection.
type turnstiles struct {
	free chan *turnstile
}

// newTurnstiles creates one turnstile per processor, up to mostTurnstiles. Pipes are opened on first use.
func newTurnstiles(processors int) *turnstiles {
	t := &turnstiles{free: make(chan *turnstile, min(processors, mostTurnstiles))}
	for range cap(t.free) {
		t.free <- &turnstile{}
	}
	return t
}

// pass yields to all other work, and returns how long that took, excluding the wait for a free turnstile.
func (t *turnstiles) pass() time.Duration {
	one := <-t.free
	began := time.Now()
	one.await()
	runtime.Gosched() // let the goroutines that the same poll woke run first
	waited := time.Since(began)
	t.free <- one
	return waited
}

// close closes the pipes. Afterwards, pass yields only to runnable goroutines.
func (t *turnstiles) close() (err error) {
	all := make([]*turnstile, cap(t.free))
	for i := range all {
		all[i] = <-t.free
	}
	for _, one := range all {
		if one.raw != nil {
			err = errors.Join(err, one.in.Close(), one.out.Close())
		}
		t.free <- &turnstile{closed: true}
	}
	return err
}

type turnstile struct {
	in, out *os.File
	raw     syscall.RawConn // the raw connection of out, the pipe's read end; nil while no pipe is open
	turn    func(out uintptr) (done bool)
	token   [1]byte
	written bool
	closed  bool
}

// await waits until the scheduler has polled the network. It returns at once if no pipe can be opened.
func (t *turnstile) await() {
	if t.raw == nil && !t.closed {
		t.open()
	}
	if t.raw != nil {
		_ = t.raw.Read(t.turn) // fails only if the pipe is closed
	}
}

func (t *turnstile) open() {
	var err error
	if t.out, t.in, err = os.Pipe(); err == nil {
		t.raw, _ = t.out.SyscallConn() // cannot fail for an open file
		t.turn = t.writeThenRead
	}
}

// writeThenRead is the RawConn.Read callback. It writes a byte to the pipe before the wait, and reads it afterwards.
func (t *turnstile) writeThenRead(out uintptr) (done bool) {
	if !t.written {
		_, err := t.in.Write(t.token[:])
		t.written = err == nil
		return !t.written
	}
	_, _ = syscall.Read(int(out), t.token[:]) // does not block, because the byte was written before
	t.written = false
	return true
}
