package login

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// Timeout is how long a new connection may take to log in.
	Timeout = 30 * time.Second
	// maxGreetings limits the ApiVersions requests before authentication. A client needs more than one if its first
	// request uses an unsupported version.
	maxGreetings = 3
	// renewEvery is the minimum interval between reauthentications (KIP-368).
	renewEvery = time.Second
)

var (
	errExpired = errors.New("the session expired without re-authentication")
	errRevoked = errors.New("the user was deleted")
)

// Session is the SASL state of one connection. A client may send ApiVersions, and must then send SaslHandshake and
// complete the mechanism's exchange before any other request. Another SaslHandshake starts reauthentication. The
// connection's reader goroutine owns the Session.
type Session struct {
	listener *Listener
	conn     *wire.Conn
	cut      func()
	revoked  atomic.Bool

	greetings int
	mechanism string
	exchange  exchange  // the SASL exchange in progress; nil before the handshake and after a successful login
	bare      bool      // SASL tokens come without request headers, after SaslHandshake v0
	ofNode    bool      // the client claims to be a firn node: the handshake's client id was nodeClientID
	failure   error     // why the login has failed
	rejected  bool      // a SASL_AUTHENTICATION_FAILED response was returned
	who       *identity // the authenticated user; nil before the first login
	renewed   time.Time
}

// NewSession returns the SASL session for a new connection; the caller must Close it. cut is called to close the
// connection when its user is deleted. It may be called from any goroutine, and must not block.
func (l *Listener) NewSession(conn *wire.Conn, cut func()) *Session {
	return &Session{listener: l, conn: conn, cut: cut}
}

// Close unregisters the session, so that deleting its user no longer revokes it.
func (s *Session) Close() {
	if s.who != nil {
		s.listener.users.leave(s.who.stored, s)
	}
}

func (s *Session) revoke() {
	s.revoked.Store(true)
	s.listener.metrics.revoked.Inc()
	s.cut()
}

// LoggedIn reports whether the connection has ever logged in.
func (s *Session) LoggedIn() bool { return s.who != nil }

// Rejected reports whether the last response was SASL_AUTHENTICATION_FAILED.
func (s *Session) Rejected() bool { return s.rejected }

// Bare reports whether the next frame is a raw SASL token without a request header, as sent after SaslHandshake v0.
// Pass such a frame to Admit and Handle as the body of a SaslAuthenticate request.
func (s *Session) Bare() bool { return s.bare }

// Handles reports whether requests of an API are for Session.Handle.
func Handles(key int16) bool { return key == wire.KeySASLHandshake || key == wire.KeySASLAuthenticate }

// Admit checks a request by its API and size before it is read. After an error the connection must be closed.
func (s *Session) Admit(key int16, size int32, now time.Time) error {
	switch {
	case s.revoked.Load():
		return errRevoked
	case s.who != nil && s.exchange == nil && !Handles(key):
		if ends := s.conn.SessionEnds(); !ends.IsZero() && now.After(ends) {
			s.listener.metrics.expired.Inc()
			return errExpired
		}
	case !s.expects(key):
		return s.fail(reject(noLogin, "the client sent a request before authenticating: its security.protocol must use SASL"))
	case size < 0 || size > s.listener.config.MaxFrameBytes:
		return s.fail(reject(malformed, "a request exceeds sasl.server.max.receive.size"))
	case key == wire.KeyApiVersions:
		s.greetings++
	}
	return nil
}

// expects reports whether an API is allowed at the current stage of authentication.
func (s *Session) expects(key int16) bool {
	if s.exchange != nil {
		return key == wire.KeySASLAuthenticate
	}
	return s.who != nil || key == wire.KeySASLHandshake || key == wire.KeyApiVersions && s.greetings < maxGreetings
}

// Handle serves a SaslHandshake v0–v1 or SaslAuthenticate v0–v2 request that Admit has accepted.
func (s *Session) Handle(req *wire.Request) wire.Reply {
	if s.bare {
		return s.handleBare(req.Body)
	}
	request := kmsg.RequestForKey(req.Key)
	if err := wire.BoundedDecode(req, request); err != nil {
		return wire.Reply{Close: err}
	}
	var (
		body  kmsg.Response
		reply wire.Reply
	)
	switch request := request.(type) {
	case *kmsg.SASLHandshakeRequest:
		s.ofNode = req.ClientID == nodeClientID
		body, reply = s.handshake(request)
	case *kmsg.SASLAuthenticateRequest:
		body, reply = s.authenticate(request)
	}
	reply.Response = wire.EncodeResponse(req.Version, req.CorrelationID, body)
	return reply
}

func (s *Session) handshake(request *kmsg.SASLHandshakeRequest) (kmsg.Response, wire.Reply) {
	response := &kmsg.SASLHandshakeResponse{SupportedMechanisms: s.listener.config.Mechanisms}
	if s.who != nil {
		response.SupportedMechanisms = []string{s.mechanism}
	}
	if !slices.Contains(response.SupportedMechanisms, request.Mechanism) {
		response.ErrorCode = int16(kafka.UnsupportedSASLMechanism)
		return response, s.delayed(s.fail(reject(wrongMechanism,
			"the client's sasl.mechanism is not in sasl.enabled.mechanisms, or differs from the one it first used")))
	}
	s.mechanism, s.exchange, s.bare = request.Mechanism, s.listener.begin(request.Mechanism), request.Version == 0
	var reply wire.Reply
	if s.who != nil {
		wait := max(time.Until(s.renewed.Add(renewEvery)), 0)
		s.renewed, reply.Wait = time.Now().Add(wait), after(wait)
	}
	return response, reply
}

func (s *Session) authenticate(request *kmsg.SASLAuthenticateRequest) (kmsg.Response, wire.Reply) {
	response := kmsg.NewPtrSASLAuthenticateResponse()
	if s.exchange == nil {
		response.ErrorCode = int16(kafka.IllegalSASLState)
		response.ErrorMessage = new("the connection is already authenticated: re-authentication must start with " +
			"SaslHandshake")
		return response, wire.Reply{}
	}
	var reply wire.Reply
	response.SASLAuthBytes, reply = s.step(request.SASLAuthBytes)
	switch ends := s.conn.SessionEnds(); {
	case reply.Close != nil:
		s.rejected = true
		response.ErrorCode, response.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(ErrRejected.Error())
	case s.exchange == nil && !ends.IsZero():
		response.SessionLifetimeMillis = max(time.Until(ends).Milliseconds(), 1) // 0 would mean no expiry
	}
	return response, reply
}

// handleBare serves a raw SASL token. The only way to report a failure is to close the connection.
func (s *Session) handleBare(message []byte) wire.Reply {
	response, reply := s.step(message)
	reply.Response = wire.NewResponse()
	if reply.Close == nil {
		length := binary.BigEndian.AppendUint32(nil, uint32(len(response)))
		reply.Response.AppendChunk(wire.Chunk{Bytes: append(length, response...)})
	}
	return reply
}

// step passes a client message to the SASL mechanism, and returns the mechanism's response. After a failure, reply
// specifies the response's delay and whether to close the connection.
func (s *Session) step(message []byte) (response []byte, reply wire.Reply) {
	if s.failure != nil {
		return nil, wire.Reply{Close: s.failure}
	}
	s.conn.BeforeWait() // the exchange may wait for an issuer's keys
	response, who, rejected := s.exchange(s.conn.Context, message)
	if who != nil {
		if rejected = s.accept(who); rejected != nil {
			response = nil
		}
	}
	if rejected != nil {
		reply = s.delayed(s.fail(rejected))
		if response != nil {
			reply.Close = nil // the client must first acknowledge the error challenge
		}
	}
	return response, reply
}

// accept completes a successful authentication, and sets the connection's principal and session expiry.
func (s *Session) accept(who *identity) *rejection {
	l := s.listener
	if s.who != nil && s.who.user != who.user {
		return &rejection{reason: otherUser, detail: "the connection is authenticated as another user", user: who.user}
	}
	if who.stored.User != "" && !l.users.enter(who.stored, s) {
		return rejectPassword(who.user, false)
	}
	s.outcomes().successful.Inc()
	s.who, s.exchange, s.bare = who, nil, false
	s.conn.SetPrincipal(principalOf(who.user))
	s.conn.SetSessionEnds(s.ends())
	l.audit.Login(audit.Who{Principal: s.conn.Principal(), Address: audit.AddressOf(s.conn.Remote)}, l.name, s.mechanism)
	return nil
}

// ends returns the expiry of a session that starts now, or zero for none. A token's expiry applies even without
// connections.max.reauth.ms (KAFKA-13848). Nodes do not reauthenticate, because their password only changes with a
// restart.
func (s *Session) ends() time.Time {
	config := &s.listener.config
	limit := config.MaxSession[s.mechanism]
	if limit <= 0 || s.ofNode && config.Node != nil && config.Node.User == s.who.user {
		return s.who.expires
	}
	if ends := time.Now().Add(limit); s.who.expires.IsZero() || ends.Before(s.who.expires) {
		return ends
	}
	return s.who.expires
}

// fail records a failed login in the metrics and the audit log, unless the session has already failed. It returns the
// error of the first failure.
func (s *Session) fail(rejected *rejection) error {
	if s.failure == nil {
		s.outcomes().failed.Inc()
		s.failure = s.listener.report(audit.AddressOf(s.conn.Remote), s.mechanism, rejected)
	}
	return s.failure
}

// delayed returns a reply that closes the connection after FailureDelay, to slow down password guessing (KIP-306).
func (s *Session) delayed(failure error) wire.Reply {
	return wire.Reply{Wait: after(s.listener.config.FailureDelay), Close: failure}
}

func (s *Session) outcomes() outcomes {
	if s.who == nil {
		return s.listener.metrics.first
	}
	return s.listener.metrics.again
}
