package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"net/netip"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/gate"
)

const (
	// hashesAtOnce leaves the other processors to clients, however many passwords strangers send.
	hashesAtOnce = 1
	// checkedFor spares a page, or a command, the hashing for all its requests but the first.
	checkedFor = time.Minute
	// maxChecked is more users than use HTTP within that time.
	maxChecked = 1024
)

// CheckPassword checks a login that comes by HTTP, from HOST:PORT, against the users of the mechanisms that the
// listener offers. Its error is ErrRefused, after the delay of failed logins, or that of ctx.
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
	for i := 0; i < len(credentials) && !right; i++ {
		if right, err = l.checked.check(ctx, credentials[i], password); err != nil {
			return "", err
		}
	}
	if !right || password == "" {
		return "", l.turnAway(ctx, remote, how, refusePassword(name, known))
	}
	return l.letIn(remote, how, name), nil
}

func (l *Listener) letIn(remote, how, user string) (principal string) {
	l.audit.Login(audit.Who{Principal: principalOf(user), Address: addressOf(remote)}, l.name, how)
	return principalOf(user)
}

func (l *Listener) turnAway(ctx context.Context, remote, how string, refused *refusal) error {
	_ = l.report(addressOf(remote), how, refused) // the cause is not for the client
	await(ctx, after(l.config.FailureDelay))
	return ErrRefused
}

func addressOf(remote string) netip.Addr {
	address, _ := netip.ParseAddrPort(remote) // zero if it is none
	return address.Addr().Unmap()
}

// checkedPasswords hashes passwords, and remembers those that were right by a keyed hash. That covers the credential,
// so a change of it acts at once.
type checkedPasswords struct {
	key     []byte
	hashing *gate.Gate

	mu    sync.Mutex // guards the field below; a leaf
	until map[string]time.Time
}

func newCheckedPasswords() *checkedPasswords {
	return &checkedPasswords{key: []byte(rand.Text()), hashing: gate.New(hashesAtOnce), until: map[string]time.Time{}}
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

func (c *checkedPasswords) check(ctx context.Context, credential access.Credential, password string) (bool, error) {
	if err := c.hashing.Enter(ctx); err != nil {
		return false, err
	}
	defer c.hashing.Leave()
	derived, invalid := derive(credential, password)
	if invalid != nil || !hmac.Equal(derived.StoredKey, credential.StoredKey) {
		return false, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.until) >= maxChecked {
		clear(c.until)
	}
	c.until[c.mark(credential, password)] = time.Now().Add(checkedFor)
	return true, nil
}
