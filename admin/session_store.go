// Package session remembers who has logged in to the console of one node, in memory and by a secret that the browser
// keeps. admin opens and ends sessions. The package checks no password and knows nothing of HTTP.
package session

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"sync"
	"time"
)

const (
	// Lifetime is a long working day.
	Lifetime = 12 * time.Hour
	// maxOfOnePrincipal is more browsers than a team has that shares a user. A script that logs in again and again
	// ends its own sessions only.
	maxOfOnePrincipal = 64
	// maxSessions take a few megabytes.
	maxSessions = 10_000
)

// Session is one login.
type Session struct {
	Principal string
	Expires   time.Time

	holds  func() bool
	number uint64 // later ones have higher numbers
}

// key is the hash of a secret, so that the time of a look-up tells nothing of one.
type key [sha256.Size]byte

// Store has the sessions. Its zero value is ready.
type Store struct {
	mu       sync.Mutex // guards the fields below; a leaf
	sessions map[key]Session
	opened   uint64
}

// Open begins a session that lasts while holds says so, for Lifetime at most, and to until unless that is zero. Where
// there are too many, the oldest one ends.
func (s *Store) Open(principal string, until time.Time, holds func() bool) (secret string, session Session) {
	var random [32]byte
	_, _ = rand.Read(random[:]) // it never fails
	secret = base64.RawURLEncoding.EncodeToString(random[:])
	session = Session{Principal: principal, Expires: time.Now().Add(Lifetime), holds: holds}
	if !until.IsZero() && until.Before(session.Expires) {
		session.Expires = until
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions == nil {
		s.sessions = map[key]Session{}
	}
	s.makeRoom(maxOfOnePrincipal, func(other Session) bool { return other.Principal == principal })
	s.makeRoom(maxSessions, func(Session) bool { return true })
	s.opened++
	session.number = s.opened
	s.sessions[sha256.Sum256([]byte(secret))] = session
	return secret, session
}

// makeRoom leaves fewer than limit of the sessions that count. s.mu is held.
func (s *Store) makeRoom(limit int, counts func(Session) bool) {
	var oldest key
	count, now := 0, time.Now()
	for k, session := range s.sessions {
		if !now.Before(session.Expires) {
			delete(s.sessions, k)
		} else if counts(session) {
			if count++; count == 1 || session.number < s.sessions[oldest].number {
				oldest = k
			}
		}
	}
	if count >= limit {
		delete(s.sessions, oldest)
	}
}

// Find finds a session that has not ended.
func (s *Store) Find(secret string) (Session, bool) {
	s.mu.Lock()
	session, found := s.sessions[sha256.Sum256([]byte(secret))]
	s.mu.Unlock()
	if found && time.Now().Before(session.Expires) && session.holds() {
		return session, true
	}
	s.End(secret)
	return Session{}, false
}

// End ends a session, if there is one.
func (s *Store) End(secret string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, sha256.Sum256([]byte(secret)))
}
