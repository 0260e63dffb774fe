package server

import (
	"encoding/binary"
	"errors"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/memory"
)

// loginMemory is the request memory shared by all unauthenticated clients. It is enough for a thousand large SASL
// tokens at once. Passwords and most tokens are below uncountedFrame, and use none of it.
const loginMemory = 16 << 20

var errLoginTimeout = errors.New("the client did not authenticate in time")

// RequireLogins requires SASL authentication on the listeners configured in logins. Until a client has authenticated,
// only its ApiVersions requests are dispatched. Call it before Run.
func (s *Server) RequireLogins(logins *login.Service) {
	s.logins, s.ofLogins = logins, memory.NewPool(loginMemory)
}

// beginSession starts a SASL session for the connection if its listener requires authentication.
func (c *connection) beginSession() {
	if listener := c.server.logins.Listener(c.info.Listener); listener != nil {
		c.session = listener.NewSession(c.info, c.cut)
	}
}

func (c *connection) endSession() {
	if c.session != nil {
		c.session.Close()
	}
}

// awaitsLogin reports whether the client has yet to authenticate. Until then the connection keeps its goroutine.
func (c *connection) awaitsLogin() bool { return c.session != nil && !c.session.LoggedIn() }

// requestMemory returns the budget for the connection's frames. Unauthenticated clients have a separate one, so that
// they cannot starve the others.
func (c *connection) requestMemory() *memory.Pool {
	if c.awaitsLogin() {
		return c.server.ofLogins
	}
	return c.server.requests
}

// admit checks that the SASL session allows the frame whose prefix has been read.
func (r *frameReader) admit() error {
	if r.connection.session == nil {
		return nil
	}
	return r.connection.session.Admit(int16(binary.BigEndian.Uint16(r.prefix[lengthPrefixSize:])), r.frameSize, r.lastRead)
}

// serveBare serves the raw SASL tokens that follow a SaslHandshake v0, until authentication ends.
func (c *connection) serveBare() error {
	for c.session != nil && c.session.Bare() {
		message, err := c.frames.nextBare()
		if err != nil {
			return err
		}
		c.metrics.received.Add(float64(message.size + lengthPrefixSize))
		now := c.clock()
		pending := pendingReply{
			api:   c.server.metrics.byAPI[wire.KeySASLAuthenticate],
			times: times{received: now, started: now, handled: now, ready: now},
		}
		pending.Reply, err = c.run(&wire.Request{Key: wire.KeySASLAuthenticate, Body: message.Bytes(), Conn: c.info})
		c.frames.release(message)
		if err == nil {
			err = c.sendOrQueue(pending)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// nextBare reads a raw SASL token. It has no request header, and may be shorter than the prefix buffer.
func (r *frameReader) nextBare() (frame, error) {
	filled, err := r.begin()
	if err != nil {
		return frame{}, err
	}
	r.frameSize = int32(binary.BigEndian.Uint32(r.prefix[:]))
	if err := r.connection.session.Admit(wire.KeySASLAuthenticate, r.frameSize, r.lastRead); err != nil {
		return frame{}, err
	}
	size := int(r.frameSize)
	end := lengthPrefixSize + min(size, wire.PrefixSize)
	more, err := r.fill(r.prefix[filled:], end-filled)
	if err != nil {
		return frame{}, err
	}
	if size >= wire.PrefixSize {
		return r.body(size)
	}
	short := frame{Buffer: r.buffer(size, size), size: size}
	copy(short.Bytes(), r.prefix[lengthPrefixSize:])
	r.carried = copy(r.prefix[:], r.prefix[end:filled+more])
	return short, nil
}
