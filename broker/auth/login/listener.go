package login

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/security/access"
)

// ErrRejected is the error reported to a client whose credentials are rejected. It deliberately does not reveal the
// cause.
var ErrRejected = errors.New("Authentication failed: invalid user name, password or token")

// Listener authenticates the clients of one SASL listener.
type Listener struct {
	name      string
	config    Config
	audit     *audit.Log
	metrics   *metrics
	users     *users
	passwords map[string][sha256.Size]byte // PLAIN passwords by user, hashed to equal length for constant-time comparison
	own       access.Credential            // this node's credential, on a controller listener with SCRAM
	keys      *keySet                      // the token issuer's public keys; nil without OAUTHBEARER
	checked   *checkedPasswords
}

func newListener(options Options, name string, users *users) (l *Listener, err error) {
	config := options.Listeners[name]
	l = &Listener{
		name: name, config: config, audit: options.Audit, metrics: newMetrics(options.Registerer, name), users: users,
		passwords: map[string][sha256.Size]byte{}, checked: newCheckedPasswords(),
	}
	for user, password := range config.Passwords {
		l.passwords[user] = sha256.Sum256([]byte(password))
	}
	if node := config.Node; node != nil && config.OfControllers {
		if mechanism, ok := scramMechanism(node.Mechanism); ok {
			if l.own, err = derive(blank(node.User, mechanism), string(node.Password)); err != nil {
				return nil, err
			}
		}
	}
	if config.Tokens != nil {
		l.keys, err = newKeySet(options.Logger.With("listener", name), options.Network, config.Tokens, l.metrics)
	}
	return l, err
}

// identity is an authenticated user.
type identity struct {
	user    string
	expires time.Time           // the token's expiry; zero for a password
	stored  access.CredentialID // the credential whose deletion ends the session; zero if there is none
}

func principalOf(user string) string { return "User:" + user }

// exchange is the server side of one SASL exchange. It is called with each client message, which it must not retain,
// until it returns an identity or a rejection. If it returns a response together with a rejection, the response is sent
// first, and the failure is reported after the client's next message.
type exchange func(ctx context.Context, message []byte) (response []byte, who *identity, rejected *rejection)

// begin starts a SASL exchange for the named mechanism, which the listener must offer.
func (l *Listener) begin(name string) exchange {
	if mechanism, ok := scramMechanism(name); ok {
		return (&scramExchange{listener: l, mechanism: mechanism}).step
	}
	if name == OAuthBearer {
		return l.bearerStep
	}
	return l.plainStep
}

// reason is the metric label for the cause of a failed login.
type reason string

const (
	noLogin        reason = "no_login"
	wrongMechanism reason = "mechanism"
	malformed      reason = "malformed"
	unknownUser    reason = "unknown_user"
	wrongPassword  reason = "password"
	badToken       reason = "token"
	otherUser      reason = "other_user"
)

// rejection describes a failed login for the operator. It contains no client input except the name of an existing
// user, because people type passwords into the wrong field.
type rejection struct {
	reason reason
	detail string
	user   string
}

func reject(why reason, detail string) *rejection { return &rejection{reason: why, detail: detail} }

func rejectPassword(user string, known bool) *rejection {
	if !known {
		return reject(unknownUser, "the user does not exist for this mechanism")
	}
	return &rejection{reason: wrongPassword, detail: "the password is wrong", user: user}
}

// rejectProxy rejects an authorization id that differs from the authenticated user (CVE-2017-12610).
func rejectProxy() *rejection {
	return reject(otherUser, "the authorization id differs from the user name")
}

// report counts and audits a failed login, and returns an error for this node's log.
func (l *Listener) report(from netip.Addr, mechanism string, rejected *rejection) error {
	who := audit.Who{Address: from}
	if rejected.user != "" {
		who.Principal = principalOf(rejected.user)
	}
	l.metrics.reasons.WithLabelValues(string(rejected.reason)).Inc()
	l.audit.LoginFailed(who, l.name, mechanism, rejected.detail)
	return fmt.Errorf("authentication failed: %s", rejected.detail)
}

// after returns a channel that is closed once the given duration has elapsed.
func after(wait time.Duration) <-chan struct{} {
	over := make(chan struct{})
	time.AfterFunc(wait, func() { close(over) })
	return over
}

// await blocks until done is closed or ctx ends. It returns at once if done is nil.
func await(ctx context.Context, done <-chan struct{}) {
	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}
