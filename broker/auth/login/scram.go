package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/security/access"
)

const (
	// maxScramMessage limits the size of a SCRAM message, because the client-first message stays in memory until the
	// client-final message arrives. It is far more than a name and a nonce need.
	maxScramMessage = 8 << 10
	// usualBinding is the GS2 header "n,," as encoded in the client-final message. Some clients send it regardless of
	// their actual header.
	usualBinding = "c=biws"
)

// scramExchange is the server's side of SCRAM (RFC 5802), without channel binding.
type scramExchange struct {
	listener  *Listener
	mechanism access.Mechanism

	credential access.Credential
	binding    string
	nonce      string // the client nonce followed by the server nonce
	transcript string // the client-first and server-first messages; empty until they are exchanged
}

func (e *scramExchange) step(_ context.Context, message []byte) ([]byte, *identity, *rejection) {
	switch {
	case len(message) > maxScramMessage:
		return nil, nil, reject(malformed, "the message is too long")
	case strings.Contains(string(message), ",m="):
		return nil, nil, reject(malformed, "the client requires an unsupported SCRAM extension")
	case e.transcript == "":
		challenge, rejected := e.first(string(message))
		return challenge, nil, rejected
	}
	return e.last(string(message))
}

// first handles the client-first message. It returns a salt and iterations even for an unknown user. Extensions are
// ignored.
func (e *scramExchange) first(message string) ([]byte, *rejection) {
	actsFor, bare, ok := cutHeader(message)
	fields := strings.SplitN(bare, ",", 3)
	if !ok || len(fields) < 2 {
		return nil, reject(malformed, "invalid SCRAM client-first message")
	}
	user, named := parseName(fields[0], "n=")
	nonce, found := strings.CutPrefix(fields[1], "r=")
	switch {
	case !named || !found || nonce == "":
		return nil, reject(malformed, "the client-first message lacks a nonce, or a user name with , and = escaped as =2C "+
			"and =3D")
	case actsFor != "" && actsFor != user:
		return nil, rejectProxy()
	}
	e.credential, _ = e.listener.credential(access.CredentialID{User: user, Mechanism: e.mechanism})
	e.binding = "c=" + base64.StdEncoding.EncodeToString([]byte(strings.TrimSuffix(message, bare)))
	e.nonce = nonce + rand.Text()
	challenge := fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, base64.StdEncoding.EncodeToString(e.credential.Salt),
		e.credential.Iterations)
	e.transcript = bare + "," + challenge
	return []byte(challenge), nil
}

// last verifies the proof in the client-final message, and returns the server signature.
func (e *scramExchange) last(message string) ([]byte, *identity, *rejection) {
	proved, encoded, _ := strings.Cut(message, ",p=")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	fields := strings.SplitN(proved, ",", 3)
	if err != nil || len(proof) != hashOf(e.mechanism)().Size() || len(fields) < 2 ||
		fields[0] != e.binding && fields[0] != usualBinding {
		return nil, nil, reject(malformed, "invalid SCRAM client-final message")
	}
	// librdkafka before 2.6.1 repeats its own nonce as a prefix. The proof still covers the server nonce.
	nonce, found := strings.CutPrefix(fields[1], "r=")
	if !found || !strings.HasSuffix(nonce, e.nonce) {
		return nil, nil, reject(malformed, "the nonce does not match")
	}
	id := e.credential.ID()
	credential, known := e.listener.credential(id) // look it up again: the password may have changed
	transcript := e.transcript + "," + proved
	subtle.XORBytes(proof, proof, sign(e.mechanism, credential.StoredKey, transcript))
	if !hmac.Equal(digest(e.mechanism, proof), credential.StoredKey) || !known {
		return nil, nil, rejectPassword(id.User, known)
	}
	if nonce != e.nonce {
		e.listener.metrics.repeatedNonces.Inc()
	}
	who := &identity{user: id.User}
	if id != e.listener.own.ID() {
		who.stored = id
	}
	return base64.StdEncoding.AppendEncode([]byte("v="), sign(e.mechanism, credential.ServerKey, transcript)), who, nil
}

// credential returns a user's credential or, for an unknown user, a decoy that matches no password.
func (l *Listener) credential(id access.CredentialID) (credential access.Credential, known bool) {
	if id == l.own.ID() {
		return l.own, true
	}
	return l.users.credential(id)
}

// cutHeader removes the GS2 header (RFC 5801) from a client's first SCRAM or OAUTHBEARER message. actsFor is the
// header's authorization id, if any.
func cutHeader(message string) (actsFor, rest string, ok bool) {
	fields := strings.SplitN(message, ",", 3)
	if len(fields) != 3 || fields[0] != "n" && fields[0] != "y" {
		return "", "", false
	}
	if fields[1] == "" {
		return "", fields[2], true
	}
	actsFor, ok = parseName(fields[1], "a=")
	return actsFor, fields[2], ok
}

// parseName strips a prefix and unescapes the commas and equals signs in a SCRAM name.
func parseName(field, prefix string) (string, bool) {
	name, found := strings.CutPrefix(field, prefix)
	if !found || name == "" || strings.Count(name, "=") != strings.Count(name, "=2C")+strings.Count(name, "=3D") {
		return "", false
	}
	return strings.ReplaceAll(strings.ReplaceAll(name, "=2C", ","), "=3D", "="), true
}
