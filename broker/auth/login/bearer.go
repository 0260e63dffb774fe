package login

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// maxTokenBytes limits the size of a bearer token. It is enough for a token that lists a thousand group memberships.
const maxTokenBytes = 128 << 10

// bearerStep handles the client's message in an OAUTHBEARER exchange (RFC 7628). SASL extensions (KIP-342) are ignored.
func (l *Listener) bearerStep(ctx context.Context, message []byte) ([]byte, *identity, *rejection) {
	actsFor, pairs, ok := cutHeader(string(message))
	_, value, _ := strings.Cut(pairs, "\x01auth=")
	value, _, _ = strings.Cut(value, "\x01")
	scheme, token, _ := strings.Cut(value, " ")
	if !ok || !strings.HasSuffix(pairs, "\x01\x01") || !strings.EqualFold(scheme, "Bearer") {
		return nil, nil, reject(malformed, "the message has no bearer token")
	}
	who, err := l.verify(ctx, strings.TrimSpace(token))
	switch {
	case err != nil:
		return []byte(`{"status":"invalid_token"}`), nil, reject(badToken, err.Error())
	case actsFor != "" && actsFor != who.user:
		return nil, nil, rejectProxy()
	}
	return nil, who, nil
}

// algorithms returns the accepted signature algorithms, which are all asymmetric. With HMAC, anyone who knows the
// public key could sign tokens.
func algorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512,
		jose.EdDSA,
	}
}

// verify checks a JWT's signature and then its claims. It does not pass on the JWT library's errors, because they quote
// the token.
func (l *Listener) verify(ctx context.Context, text string) (*identity, error) {
	if len(text) > maxTokenBytes {
		return nil, errors.New("the token is too long")
	}
	token, err := jwt.ParseSigned(text, algorithms())
	if err != nil {
		return nil, errors.New("the token is not a JWT signed with RSA, ECDSA or EdDSA")
	}
	header := token.Headers[0]
	if !slices.ContainsFunc(l.keys.find(ctx, header.KeyID), func(key jose.JSONWebKey) bool {
		return (key.Algorithm == "" || key.Algorithm == header.Algorithm) && token.Claims(key.Key) == nil
	}) {
		return nil, errors.New("the token is not signed by a key from sasl.oauthbearer.jwks.endpoint.url")
	}
	var (
		claims jwt.Claims
		all    map[string]any
	)
	if token.UnsafeClaimsWithoutVerification(&claims, &all) != nil { // verified above
		return nil, errors.New("the token's claims cannot be parsed")
	}
	subject, _ := all[l.config.Tokens.SubjectClaim].(string)
	return l.config.Tokens.validateClaims(claims, strings.TrimSpace(subject), time.Now())
}

// validateClaims validates the claims of a token whose signature has been verified.
func (c *TokenConfig) validateClaims(claims jwt.Claims, subject string, now time.Time) (*identity, error) {
	expires, latest := claims.Expiry.Time(), now.Add(c.ClockSkew)
	if !expires.After(now) {
		expires = expires.Add(c.ClockSkew)
	}
	switch {
	case claims.Expiry == nil || claims.IssuedAt == nil:
		return nil, errors.New("the token has no exp or no iat claim")
	case !expires.After(now):
		return nil, errors.New("the token has expired")
	case claims.IssuedAt.Time().After(latest) || claims.NotBefore.Time().After(latest):
		return nil, errors.New("the token is not valid yet: check for clock skew")
	case c.Issuer != "" && claims.Issuer != c.Issuer:
		return nil, errors.New("the token's issuer is not sasl.oauthbearer.expected.issuer")
	case len(c.Audiences) > 0 && !slices.ContainsFunc(c.Audiences, claims.Audience.Contains):
		return nil, errors.New("the token's audience is not in sasl.oauthbearer.expected.audience")
	case subject == "":
		return nil, errors.New("the token lacks the claim named by sasl.oauthbearer.sub.claim.name")
	}
	return &identity{user: subject, expires: expires}, nil
}
