package access

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"log/slog"

	"github.com/firnlog/firn/internal/kafka"
)

// Mechanism is a SCRAM mechanism.
type Mechanism int8

// The SCRAM mechanisms, numbered as in the Kafka protocol.
const (
	ScramSHA256 Mechanism = iota + 1
	ScramSHA512
)

func (m Mechanism) String() string { return nameOf(m, "SCRAM-SHA-256", "SCRAM-SHA-512") }

// Kafka's limits for the SCRAM iteration count.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// maxSaltBytes limits the length of a SCRAM salt. It is far above the 16 to 64 bytes that clients generate.
const maxSaltBytes = 1024

// CredentialID names a credential: a user has at most one for each mechanism.
type CredentialID struct {
	User      string
	Mechanism Mechanism
}

// Credential is the data that SCRAM needs to check a password (RFC 5802). It prints without the salt and keys, which
// would allow offline password guessing.
type Credential struct {
	User       string // without "User:"
	Mechanism  Mechanism
	Iterations int32
	Salt       []byte
	StoredKey  []byte
	ServerKey  []byte
}

// ID returns the user and mechanism that identify the credential.
func (c Credential) ID() CredentialID { return CredentialID{User: c.User, Mechanism: c.Mechanism} }

func (c Credential) String() string {
	return fmt.Sprintf("%s of %s with %d iterations", c.Mechanism, c.User, c.Iterations)
}

// LogValue returns String, so that JSON logs also omit the secrets.
func (c Credential) LogValue() slog.Value { return slog.StringValue(c.String()) }

// Validate returns an error if the credential cannot be stored.
func (c Credential) Validate() error {
	keyBytes := sha256.Size
	if c.Mechanism == ScramSHA512 {
		keyBytes = sha512.Size
	}
	switch {
	case c.User == "" || len(c.User) > MaxNameBytes:
		return fmt.Errorf("a user name must have 1 to %d bytes: %w", MaxNameBytes, kafka.UnacceptableCredential)
	case c.Mechanism != ScramSHA256 && c.Mechanism != ScramSHA512:
		return fmt.Errorf("unknown SCRAM mechanism %d: %w", c.Mechanism, kafka.UnsupportedSASLMechanism)
	case c.Iterations < MinIterations || c.Iterations > MaxIterations:
		return fmt.Errorf("a credential must have %d to %d iterations, not %d: %w",
			MinIterations, MaxIterations, c.Iterations, kafka.UnacceptableCredential)
	case len(c.Salt) == 0 || len(c.Salt) > maxSaltBytes:
		return fmt.Errorf("a salt must have 1 to %d bytes: %w", maxSaltBytes, kafka.UnacceptableCredential)
	case len(c.StoredKey) != keyBytes || len(c.ServerKey) != keyBytes:
		return fmt.Errorf("a %s key must have %d bytes: %w", c.Mechanism, keyBytes, kafka.UnacceptableCredential)
	}
	return nil
}
