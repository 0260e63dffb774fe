package admin

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"sync"
	"time"
)

const (
	// sessionLifetime is the maximum duration of a console session. It covers a long working day.
	sessionLifetime = 12 * time.Hour
	// maxPrincipalSessions limits the sessions per user, so that a script that logs in repeatedly evicts only its own
	// user's sessions. It is enough for a team that shares one user.
	maxPrincipalSessions = 64
	// maxSessions limits the memory of all sessions to a few megabytes.
	maxSessions = 10_000
)

// session is the state of one console login.
type session struct {
	Principal string
	Expires   time.Time

	holds  func() bool
	number uint64 // sequence number, used to find the oldest session
}

// sessionKey is the hash of a session secret, so that lookup timing reveals nothing about secrets.
type sessionKey [sha256.Size]byte

// sessionStore keeps the console's sessions in memory. Each is identified by a secret in the browser's cookie. The zero
// value is ready to use.
type sessionStore struct {
	mu       sync.Mutex // guards the fields below; a leaf lock
	sessions map[sessionKey]session
	opened   uint64
}

// Open starts a session and returns it with its secret. The session ends when holds returns false, or when it expires:
// after sessionLifetime, or earlier if until is a nonzero, earlier time. If there are too many sessions, the oldest is
// evicted.
func (s *sessionStore) Open(principal string, until time.Time, holds func() bool) (secret string, one session) {
	var random [32]byte
	_, _ = rand.Read(random[:]) // it never fails
	secret = base64.RawURLEncoding.EncodeToString(random[:])
	one = session{Principal: principal, Expires: time.Now().Add(sessionLifetime), holds: holds}
	if !until.IsZero() && until.Before(one.Expires) {
		one.Expires = until
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions == nil {
		s.sessions = map[sessionKey]session{}
	}
	s.makeRoom(maxPrincipalSessions, func(other session) bool { return other.Principal == principal })
	s.makeRoom(maxSessions, func(session) bool { return true })
	s.opened++
	one.number = s.opened
	s.sessions[sha256.Sum256([]byte(secret))] = one
	return secret, one
}

// makeRoom deletes expired sessions. Then, if counts returns true for at least limit sessions, it evicts the oldest of
// them. The caller holds mu.
func (s *sessionStore) makeRoom(limit int, counts func(session) bool) {
	var oldest sessionKey
	count, now := 0, time.Now()
	for k, one := range s.sessions {
		if !now.Before(one.Expires) {
			delete(s.sessions, k)
		} else if counts(one) {
			count++
			if count == 1 || one.number < s.sessions[oldest].number {
				oldest = k
			}
		}
	}
	if count >= limit {
		delete(s.sessions, oldest)
	}
}

// Find returns the session with the given secret, unless it has expired or its credentials are no longer valid.
func (s *sessionStore) Find(secret string) (session, bool) {
	s.mu.Lock()
	one, found := s.sessions[sha256.Sum256([]byte(secret))]
	s.mu.Unlock()
	if found && time.Now().Before(one.Expires) && one.holds() {
		return one, true
	}
	s.End(secret)
	return session{}, false
}

// End deletes the session with the given secret, if it exists.
func (s *sessionStore) End(secret string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, sha256.Sum256([]byte(secret)))
}
