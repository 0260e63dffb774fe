package login

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/security/access"
)

const (
	// CatalogTokenPrefix is the prefix of an Iceberg catalog token, and is followed by USER~EXPIRY~SIGNATURE. No JWT
	// starts with it.
	CatalogTokenPrefix = "firn1~"
	// CatalogTokenLifetime is how long a catalog token is valid. It bounds the use of a stolen token, because getting a
	// new one requires the password.
	CatalogTokenLifetime = time.Hour
)

// IssueCatalogToken checks a password like CheckPassword, and returns a signed token that is valid until it expires or
// the user's password changes. Tokens are not stored. If the cluster has its shared secret, the token is valid on all
// nodes and across restarts; otherwise it is valid only in this process.
func (l *Listener) IssueCatalogToken(ctx context.Context, remote, name, password string) (string, error) {
	// Sign before checking the password, so that a concurrent password change invalidates the token.
	token, _ := l.catalogToken(l.signingSecret(), name, time.Now().Add(CatalogTokenLifetime))
	if _, err := l.CheckPassword(ctx, remote, name, password); err != nil {
		return "", err
	}
	return token, nil
}

// CatalogTicket verifies a token from IssueCatalogToken, and returns a Ticket for the token's user.
func (l *Listener) CatalogTicket(ctx context.Context, remote, token string) (Ticket, error) {
	const how = "HTTP catalog token"
	encoded, rest, _ := strings.Cut(strings.TrimPrefix(token, CatalogTokenPrefix), "~")
	digits, _, _ := strings.Cut(rest, "~")
	// Parse errors can be ignored: a malformed token fails the comparison with the expected token below.
	name, _ := base64.RawURLEncoding.DecodeString(encoded)
	seconds, _ := strconv.ParseInt(digits, 10, 64)
	expires := time.Unix(seconds, 0)
	signedWith := func(secret string) bool {
		expected, known := l.catalogToken(secret, string(name), expires)
		return hmac.Equal([]byte(token), []byte(expected)) && known
	}
	holds := func() bool {
		return time.Now().Before(expires) && (signedWith(l.signingSecret()) || signedWith(string(l.checked.key)))
	}
	if !holds() {
		return Ticket{}, l.turnAway(ctx, remote, how,
			reject(badToken, "the token is invalid or has expired, or its user's password has changed"))
	}
	return Ticket{Principal: l.letIn(remote, how, string(name)), Expires: expires, Holds: holds}, nil
}

// signingSecret returns the cluster's secret, or a secret local to this process while the cluster has none.
func (l *Listener) signingSecret() string {
	if secret := l.users.clusterSecret(); secret != "" {
		return secret
	}
	return string(l.checked.key)
}

// catalogToken builds a catalog token whose signature covers the user's current credentials. known is false if the user
// has no credentials.
func (l *Listener) catalogToken(secret, name string, expires time.Time) (token string, known bool) {
	// Derive a separate key, because the secret also seeds the fake SCRAM salts of unknown users.
	key := sha256.Sum256([]byte(CatalogTokenPrefix + secret))
	token = fmt.Sprintf("%s%s~%d~", CatalogTokenPrefix, base64.RawURLEncoding.EncodeToString([]byte(name)), expires.Unix())
	plain, known := l.passwords[name]
	mac := hmac.New(sha256.New, key[:])
	mac.Write([]byte(token))
	mac.Write(plain[:])
	for _, offered := range []string{ScramSHA256, ScramSHA512} {
		mechanism, _ := scramMechanism(offered)
		credential, stored := l.credential(access.CredentialID{User: name, Mechanism: mechanism})
		if stored && slices.Contains(l.config.Mechanisms, offered) {
			known = true
			mac.Write(credential.StoredKey)
		}
	}
	return token + base64.RawURLEncoding.EncodeToString(mac.Sum(nil)), known
}
