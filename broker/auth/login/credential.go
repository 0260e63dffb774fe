package login

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"hash"

	"github.com/firnlog/firn/internal/security/access"
)

// NewCredentials derives a SCRAM credential from a password for each given mechanism, or for both SCRAM-SHA-256 and
// SCRAM-SHA-512 if none is given. As in Kafka, the password is not normalized with SASLprep.
func NewCredentials(user, password string, iterations int32, mechanisms ...access.Mechanism) (
	[]access.Credential, error,
) {
	if len(mechanisms) == 0 {
		mechanisms = []access.Mechanism{access.ScramSHA256, access.ScramSHA512}
	}
	var all []access.Credential
	for _, mechanism := range mechanisms {
		credential := blank(user, mechanism)
		credential.Iterations = iterations
		credential, err := derive(credential, password)
		if err != nil {
			return nil, err
		}
		all = append(all, credential)
	}
	return all, nil
}

// blank returns a SCRAM credential with a random salt and no keys yet. The salt is alphanumeric, like the salts that
// Kafka's tools generate.
func blank(user string, mechanism access.Mechanism) access.Credential {
	salt := make([]byte, 26) // 26 base-36 characters hold more than 128 random bits
	_, _ = rand.Read(salt)   // it never fails
	spell(salt)
	return access.Credential{User: user, Mechanism: mechanism, Iterations: access.MinIterations, Salt: salt}
}

// spell replaces each random byte, in place, with a digit or lowercase letter.
func spell(random []byte) {
	const letters = "0123456789abcdefghijklmnopqrstuvwxyz"
	for i := range random {
		random[i] = letters[int(random[i])%len(letters)]
	}
}

// SaltPassword prepares a password for AlterUserScramCredentials. It returns a credential without keys, and the
// salted password, which is as secret as the password.
func SaltPassword(user, password string, mechanism access.Mechanism) (access.Credential, []byte, error) {
	credential := blank(user, mechanism)
	salted, err := saltedPassword(credential, password)
	return credential, salted, err
}

// derive returns credential with its StoredKey and ServerKey derived from password.
func derive(credential access.Credential, password string) (access.Credential, error) {
	salted, err := saltedPassword(credential, password)
	if err != nil {
		return credential, err
	}
	return WithKeys(credential, salted), nil
}

// saltedPassword computes SCRAM's SaltedPassword. That takes milliseconds, so it validates its inputs first.
func saltedPassword(credential access.Credential, password string) ([]byte, error) {
	if password == "" {
		return nil, errors.New("the password is empty")
	}
	if err := WithKeys(credential, nil).Validate(); err != nil {
		return nil, err
	}
	h := hashOf(credential.Mechanism)
	salted, err := pbkdf2.Key(h, password, credential.Salt, int(credential.Iterations), h().Size())
	if err != nil {
		return nil, fmt.Errorf("hash the password: %w", err)
	}
	return salted, nil
}

// WithKeys sets a credential's StoredKey and ServerKey from a salted password (RFC 5802). Unlike the salted password,
// these keys are not enough to authenticate.
func WithKeys(credential access.Credential, saltedPassword []byte) access.Credential {
	mechanism := credential.Mechanism
	credential.StoredKey = digest(mechanism, sign(mechanism, saltedPassword, "Client Key"))
	credential.ServerKey = sign(mechanism, saltedPassword, "Server Key")
	return credential
}

func scramMechanism(name string) (access.Mechanism, bool) {
	if name == ScramSHA512 {
		return access.ScramSHA512, true
	}
	return access.ScramSHA256, name == ScramSHA256
}

func hashOf(mechanism access.Mechanism) func() hash.Hash {
	if mechanism == access.ScramSHA512 {
		return sha512.New
	}
	return sha256.New
}

func digest(mechanism access.Mechanism, data []byte) []byte {
	h := hashOf(mechanism)()
	h.Write(data)
	return h.Sum(nil)
}

func sign(mechanism access.Mechanism, key []byte, text string) []byte {
	h := hmac.New(hashOf(mechanism), key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
