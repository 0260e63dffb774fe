package server

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// restAfter is how long a client is silent before its connection rests: longer than between two heartbeats.
	restAfter = 6 * time.Second
	// greetings is after how many first requests a connection rests at once. Many ask for versions and metadata, and never
	// for anything else.
	greetings = 2
)

// errSilent ends the reader of a connection that may rest.
var errSilent = errors.New("the client is idle")

// resting keeps the TCP connections on which nothing moves. They have no goroutines, whose stacks are most of the
// memory of a connection.
type resting struct {
	resume func(*connection) // serves a connection again, on a goroutine of its own

	mu       sync.Mutex // guards the fields below; a leaf
	watch    *watch     // nil until the first connection rests
	watching sync.WaitGroup
	sockets  map[int32]rest
	over     bool
}

type rest struct {
	connection *connection
	alarm      *time.Timer
}

// take keeps a connection until something comes, or up to a time. If it cannot, the connection stays the caller's.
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

// wake resumes a connection. One that is woken for nothing goes back to rest.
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

// end resumes all connections, and takes none from then on.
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
		_ = watch.close() // it holds nothing
		r.watching.Wait()
	}
}

// mayRest tells, between two requests, whether nothing is under way on a connection that can rest.
func (c *connection) mayRest() bool {
	return c.sender.raw != nil && c.frames.carried == 0 && len(c.unsent) == 0 && c.owed.Load() == 0 && !c.awaitsLogin()
}

// shed gives back what only a busy connection needs.
func (c *connection) shed() {
	c.endWriter()
	c.unsent, c.hurry, c.sender.vectors, c.sender.copies = nil, nil, nil, nil
	if c.sender.tls != nil {
		c.sender.tls.small = nil
	}
}
