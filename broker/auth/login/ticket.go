package login

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/security/access"
)

// Ticket represents a successful HTTP login, and can be rechecked after the request has ended.
type Ticket struct {
	Principal string
	Expires   time.Time // the token's expiry; zero for a password
	// Holds reports whether the login is still valid. For a password, the user must still exist with that password. A
	// token must not have expired, and a catalog token also requires that its user's password is unchanged.
	Holds func() bool
}

// PasswordTicket is like CheckPassword, but returns a Ticket.
func (l *Listener) PasswordTicket(ctx context.Context, remote, name, password string) (Ticket, error) {
	var stored []access.Credential // read first, so that a concurrent password change invalidates the ticket
	if fixed, _ := l.checkPlain(name, password); !fixed {
		for _, offered := range l.config.Mechanisms {
			if mechanism, ok := scramMechanism(offered); ok {
				if credential, known := l.credential(access.CredentialID{User: name, Mechanism: mechanism}); known {
					stored = append(stored, credential)
				}
			}
		}
		// Add a credential that matches nothing, so that the ticket is invalid if the user is created during the check.
		if len(stored) == 0 {
			stored = append(stored, blank(name, access.ScramSHA256))
		}
	}
	principal, err := l.CheckPassword(ctx, remote, name, password)
	if err != nil {
		return Ticket{}, err
	}
	return Ticket{Principal: principal, Holds: func() bool {
		return !slices.ContainsFunc(stored, func(was access.Credential) bool {
			is, known := l.credential(was.ID())
			return !known || !bytes.Equal(is.StoredKey, was.StoredKey)
		})
	}}, nil
}

// TokenTicket is like PasswordTicket, but for a bearer token.
func (l *Listener) TokenTicket(ctx context.Context, remote, token string) (Ticket, error) {
	const how = "HTTP Bearer"
	if l.keys == nil {
		return Ticket{}, l.turnAway(ctx, remote, how,
			reject(wrongMechanism, "OAUTHBEARER is not in sasl.enabled.mechanisms"))
	}
	who, err := l.verify(ctx, token)
	if err != nil {
		return Ticket{}, l.turnAway(ctx, remote, how, reject(badToken, err.Error()))
	}
	return Ticket{
		Principal: l.letIn(remote, how, who.user), Expires: who.expires,
		Holds: func() bool { return time.Now().Before(who.expires) },
	}, nil
}
