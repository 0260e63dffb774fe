package login

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"strings"
)

// plainStep handles the single client message of a SASL PLAIN exchange (RFC 4616).
func (l *Listener) plainStep(_ context.Context, message []byte) ([]byte, *identity, *rejection) {
	parts := strings.SplitN(string(message), "\x00", 4)
	if len(parts) != 3 || parts[1] == "" || parts[2] == "" {
		return nil, nil, reject(malformed, "the message must consist of an authorization id, a user name and a password")
	}
	actsFor, user, password := parts[0], parts[1], parts[2]
	if actsFor != "" && actsFor != user {
		return nil, nil, rejectProxy()
	}
	if right, known := l.checkPlain(user, password); !right {
		return nil, nil, rejectPassword(user, known)
	}
	return nil, &identity{user: strings.Clone(user)}, nil
}

// checkPlain reports whether a PLAIN password is right, and whether the user exists. It takes the same time whether the
// user is known and however much of the password is right (CVE-2021-38153).
func (l *Listener) checkPlain(user, password string) (right, known bool) {
	want, known := l.passwords[user]
	got := sha256.Sum256([]byte(password))
	return subtle.ConstantTimeCompare(want[:], got[:]) == 1 && known, known
}
