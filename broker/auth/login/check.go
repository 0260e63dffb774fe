package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/security/access"
)

const (
	// hashingTurn is the key in checkedPasswords.hashing that is held while a password is hashed for comparison with a
	// SCRAM credential. Hashing one password at a time per listener leaves the other CPU cores free, however many
	// passwords unauthenticated clients send.
	hashingTurn = ""
	// checkedFor is how long a correct password is cached, so that only the first of a series of HTTP requests hashes
	// it.
	checkedFor = time.Minute
	// maxChecked limits the entries in the cache of correct passwords. It exceeds the expected number of HTTP users within
	// checkedFor.
	maxChecked = 1024
)

// CheckPassword checks an HTTP client's user name and password against the listener's PLAIN and SCRAM users. remote is
// the client's HOST:PORT. It returns ErrRejected, after the configured failure delay, for wrong credentials, or ctx's
// error if ctx ends while the check waits for its turn to hash the password.
func (l *Listener) CheckPassword(ctx context.Context, remote, name, password string) (principal string, err error) {
	const how = "HTTP Basic"
	right, known := l.checkPlain(name, password)
	var credentials []access.Credential
	for _, offered := range l.config.Mechanisms {
		if mechanism, ok := scramMechanism(offered); ok {
			credential, stored := l.credential(access.CredentialID{User: name, Mechanism: mechanism})
			credentials, known = append(credentials, credential), known || stored
			right = right || l.checked.has(credential, password)
		}
	}
	if !right && len(credentials) > 0 {
		if right, err = l.checked.check(ctx, addressOf(remote), credentials, password); err != nil {
			return "", err
		}
	}
	if !right || password == "" {
		return "", l.turnAway(ctx, remote, how, rejectPassword(name, known))
	}
	return l.letIn(remote, how, name), nil
}

func (l *Listener) letIn(remote, how, user string) (principal string) {
	l.audit.Login(audit.Who{Principal: principalOf(user), Address: addressOf(remote)}, l.name, how)
	return principalOf(user)
}

func (l *Listener) turnAway(ctx context.Context, remote, how string, rejected *rejection) error {
	_ = l.report(addressOf(remote), how, rejected) // do not reveal the cause to the client
	await(ctx, after(l.config.FailureDelay))
	return ErrRejected
}

func addressOf(remote string) netip.Addr {
	address, _ := netip.ParseAddrPort(remote) // zero if remote is not an IP address and port
	return address.Addr().Unmap()
}

// checkedPasswords verifies passwords, and caches correct ones under a keyed hash. The hash includes the credential,
// so a password change takes effect at once.
type checkedPasswords struct {
	key     []byte
	hashing turns

	mu    sync.Mutex // guards the field below; no other lock is taken under it
	until map[string]time.Time
}

func newCheckedPasswords() *checkedPasswords {
	return &checkedPasswords{key: []byte(rand.Text()), until: map[string]time.Time{}}
}

func (c *checkedPasswords) mark(credential access.Credential, password string) string {
	return string(sign(credential.Mechanism, c.key, string(credential.StoredKey)+password))
}

func (c *checkedPasswords) has(credential access.Credential, password string) bool {
	mark := c.mark(credential, password)
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.until[mark])
}

// check reports whether password matches one of a user's credentials. Checks run one at a time, queued fairly among
// client addresses and among the users of each address, so a client that sends many wrong passwords mainly delays
// itself.
func (c *checkedPasswords) check(ctx context.Context, from netip.Addr, credentials []access.Credential, password string,
) (bool, error) {
	release, err := c.hashing.take(ctx, from.String()+"/"+credentials[0].User, from.String(), hashingTurn)
	if err != nil {
		return false, err
	}
	defer release()
	return slices.ContainsFunc(credentials, func(one access.Credential) bool { return c.fits(one, password) }), nil
}

func (c *checkedPasswords) fits(credential access.Credential, password string) bool {
	derived, invalid := derive(credential, password)
	if invalid != nil || !hmac.Equal(derived.StoredKey, credential.StoredKey) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.until) >= maxChecked {
		clear(c.until)
	}
	c.until[c.mark(credential, password)] = time.Now().Add(checkedFor)
	return true
}
