package server

import (
	"net"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/network"
)

// corked keeps what is written while held is not nil.
type corked struct {
	net.Conn
	held []byte
}

func (c *corked) Write(p []byte) (int, error) {
	if c.held == nil {
		return c.Conn.Write(p)
	}
	c.held = append(c.held, p...)
	return len(p), nil
}

func TestAConnectionWithTLSRestsButNotOnARequest(t *testing.T) {
	s := startTLS(t, network.TCP(), echo, func(c *Config) { c.RestAfter = 5 * time.Millisecond })
	socket := s.dial()
	socket.SetDeadline(time.Now().Add(time.Minute))
	line := &corked{Conn: socket}
	c := s.over(line)
	c.send(nil) // the handshake
	line.held = []byte{}
	c.send(request(1), request(2), slices.Concat(request(3), request(4)), request(5))
	most := len(line.held) - 3
	socket.send(line.held[:most]) // TLS takes all these records out of the socket at once
	for id := range int32(4) {
		c.expect(id + 1)
	}
	until(t, "it rests within a record", func() bool { return s.rests() == 1 })
	socket.send(line.held[most:])
	c.expect(5)
	until(t, "it rests", func() bool { return s.rests() == 1 })
	(<-s.cuts)()
	c.expectClosed()
}
