package server

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// restAfter is the default of Config.RestAfter: how long a connection is idle before it releases its goroutines. It
	// exceeds the usual heartbeat interval.
	restAfter = 6 * time.Second
	// greetings is the number of initial requests on a connection to which restAfter does not apply: after each of them,
	// an idle connection releases its goroutines at once. Many connections only ever send ApiVersions and Metadata.
	greetings = 2
)

// errSilent ends the reader of an idle connection without closing it. The connection is then parked in Server.resting.
var errSilent = errors.New("the client is idle")

// resting parks idle TCP connections until they become readable. A parked connection has no goroutines, whose stacks
// would be most of its memory.
type resting struct {
	resume func(*connection) // serves a connection again, on a goroutine of its own

	mu       sync.Mutex // guards the fields below; no other lock is taken under it
	watch    *watch     // nil until the first connection becomes idle
	watching sync.WaitGroup
	sockets  map[int32]rest
	over     bool
}

type rest struct {
	connection *connection
	alarm      *time.Timer
}

// take parks a connection, and resumes it when it becomes readable or at the given time. If take returns false, the
// caller still owns the connection.
func (r *resting) take(c *connection, until time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.over {
		return false
	}
	if r.watch == nil {
		opened, err := newWatch()
		if err != nil {
			return false
		}
		r.watch, r.sockets = opened, map[int32]rest{}
		r.watching.Go(func() { opened.run(r.wake) })
	}
	socket, err := r.watch.add(c.sender.raw)
	if err != nil {
		return false
	}
	r.sockets[socket] = rest{c, time.AfterFunc(time.Until(until), func() { r.wake(socket) })}
	return true
}

// wake resumes a connection. After a spurious wakeup, the connection becomes idle again.
func (r *resting) wake(socket int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if woken, found := r.sockets[socket]; found {
		delete(r.sockets, socket)
		r.watch.remove(socket)
		woken.alarm.Stop()
		r.resume(woken.connection)
	}
}

// end resumes all parked connections, and makes later calls of take return false.
func (r *resting) end() {
	r.mu.Lock()
	r.over = true
	sockets := slices.Collect(maps.Keys(r.sockets))
	watch := r.watch
	r.mu.Unlock()
	for _, socket := range sockets {
		r.wake(socket)
	}
	if watch != nil {
		_ = watch.close() // the error does not matter: no sockets are being watched
		r.watching.Wait()
	}
}

// mayRest reports, between requests, whether the connection has no work in progress and can release its goroutines.
func (c *connection) mayRest() bool {
	return c.sender.raw != nil && c.frames.carried == 0 && len(c.unsent) == 0 && c.queuedReplies.Load() == 0 &&
		!c.awaitsLogin()
}

// shed stops the writer and frees the buffers of an idle connection.
func (c *connection) shed() {
	c.endWriter()
	c.unsent, c.hurry, c.sender.vectors, c.sender.copies = nil, nil, nil, nil
	if c.sender.tls != nil {
		c.sender.tls.small = nil
	}
}
