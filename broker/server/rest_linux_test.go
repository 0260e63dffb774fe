package server

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/network"
)

// until waits for what a server on TCP does in its own time.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); <-time.After(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("it never happens that %s", what)
		}
	}
}

func (r *running) rests() int {
	r.resting.mu.Lock()
	defer r.resting.mu.Unlock()
	return len(r.resting.sockets)
}

func TestSilentConnectionsHaveNoGoroutinesAndGoOn(t *testing.T) {
	const count = 100
	r := start(t, network.TCP(), func(_ context.Context, req *wire.Request) wire.Reply {
		answer := text(req, "by the writer")
		return wire.Reply{Finish: func() *wire.Response { return answer }}
	}, func(c *Config) { c.RestAfter = 5 * time.Millisecond })
	before := runtime.NumGoroutine()
	var clients []*client
	for range count {
		clients = append(clients, r.dial())
	}
	for id := range int32(2 * greetings) {
		for _, c := range clients {
			c.send(request(id)[:2], request(id)[2:], request(id+100))
		}
		for _, c := range clients {
			c.expect(id)
			c.expect(id + 100)
		}
		until(t, "all rest", func() bool { return r.rests() == count && runtime.NumGoroutine() < before+count/10 })
	}
	for _, c := range clients[1:] {
		c.Close()
	}
	until(t, "those are forgotten that were closed at rest", func() bool { return r.open() == 1 })
	r.cancel()
	clients[0].expectClosed()
}

func TestAConnectionRestsAfterItsGreeting(t *testing.T) {
	r := start(t, network.TCP(), echo, func(c *Config) { c.RestAfter = time.Hour })
	c := r.dial()
	c.send(request(1))
	c.expect(1)
	until(t, "it rests", func() bool { return r.rests() == 1 })
}

func TestAConnectionAtRestIsClosedWhenItIsIdleForTooLong(t *testing.T) {
	r := start(t, network.TCP(), echo, func(c *Config) { c.RestAfter, c.IdleTimeout = time.Millisecond, 100*time.Millisecond })
	r.dial().expectClosed()
}

func TestAConnectionDoesNotRestWhileItIsOwedAnAnswer(t *testing.T) {
	asked, ready := make(chan struct{}), make(chan struct{})
	r := start(t, network.TCP(), func(_ context.Context, req *wire.Request) wire.Reply {
		asked <- struct{}{}
		return wire.Reply{Wait: ready, Response: text(req, "late")}
	}, func(c *Config) { c.RestAfter = time.Millisecond })
	c := r.dial()
	c.send(request(1))
	<-asked
	r.dial()
	until(t, "a later connection rests", func() bool { return r.rests() == 1 })
	c.send(request(2))
	<-asked
	close(ready)
	c.expect(1)
	c.expect(2)
}

func TestAConnectionAtRestIsClosedByDisconnect(t *testing.T) {
	r := start(t, network.TCP(), echo, func(c *Config) { c.RestAfter = time.Millisecond })
	c := r.dial()
	until(t, "it rests", func() bool { return r.rests() == 1 })
	r.Disconnect()
	until(t, "it is closed", func() bool { return r.open() == 0 })
	c.expectClosed()
}
