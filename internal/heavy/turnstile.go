package heavy

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"time"
)

// mostTurnstiles bounds their descriptors. Nobody stays in one for longer than some microseconds unless all processors
// are busy.
const mostTurnstiles = 8

// turnstiles let requests go first that have come over TCP. Go's scheduler looks at the network only when no goroutine
// can run, or every 10 ms, so runtime.Gosched lets no request in. A goroutine in a turnstile waits for a pipe that it
// has made ready itself: the scheduler finds that together with every connection that is ready.
type turnstiles struct {
	free chan *turnstile
}

// newTurnstiles makes one for each processor. A pipe is opened when it is first needed.
func newTurnstiles(processors int) *turnstiles {
	t := &turnstiles{free: make(chan *turnstile, min(processors, mostTurnstiles))}
	for range cap(t.free) {
		t.free <- &turnstile{}
	}
	return t
}

// pass returns when everything else has had its turn, and tells how long that took. The wait behind other heavy work
// does not count.
func (t *turnstiles) pass() time.Duration {
	one := <-t.free
	began := time.Now()
	one.await()
	runtime.Gosched() // behind those who were woken together with this goroutine
	waited := time.Since(began)
	t.free <- one
	return waited
}

// close closes the pipes. Who passes afterwards gives way to goroutines only.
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
	raw     syscall.RawConn // of out; nil while there is no pipe
	turn    func(out uintptr) (done bool)
	token   [1]byte
	written bool
	closed  bool
}

// await waits until the scheduler has looked at the network. Without descriptors for a pipe it does not.
func (t *turnstile) await() {
	if t.raw == nil && !t.closed {
		t.open()
	}
	if t.raw != nil {
		_ = t.raw.Read(t.turn) // it fails only once the pipe is closed
	}
}

func (t *turnstile) open() {
	var err error
	if t.out, t.in, err = os.Pipe(); err == nil {
		t.raw, _ = t.out.SyscallConn() // of a file that is open
		t.turn = t.writeThenRead
	}
}

// writeThenRead is called before the wait and after it.
func (t *turnstile) writeThenRead(out uintptr) (done bool) {
	if !t.written {
		_, err := t.in.Write(t.token[:])
		t.written = err == nil
		return !t.written
	}
	_, _ = syscall.Read(int(out), t.token[:]) // the byte is there
	t.written = false
	return true
}
