package config

import (
	"crypto/tls"
	"errors"
	"net/url"
	"time"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/internal/settings"
)

// tokens reads the OAUTHBEARER validation settings. An expected audience and issuer are required unless their checks
// are explicitly disabled (CVE-2026-33557).
func (r saslReader) tokens() *login.TokenConfig {
	const prefix = "sasl.oauthbearer."
	var anyAudience, anyIssuer bool
	c := &login.TokenConfig{TLS: r.issuerTLS()}
	pause := within(10*time.Millisecond, longest) // the minimum prevents a tight retry loop
	r.fill(login.OAuthBearer,
		row{prefix + "jwks.endpoint.url", into(&c.KeySet, keySetURL)},
		row{prefix + "jwks.endpoint.refresh.ms", into(&c.Refresh, within(time.Second, longest))},
		row{prefix + "jwks.endpoint.retry.backoff.ms", into(&c.Backoff, pause)},
		row{prefix + "jwks.endpoint.retry.backoff.max.ms", into(&c.MaxBackoff, pause)},
		row{prefix + "expected.audience", into(&c.Audiences, list)},
		row{prefix + "expected.issuer", into(&c.Issuer, text)},
		row{prefix + "allow.unverified.audience", into(&anyAudience, settings.ParseBool)},
		row{prefix + "allow.unverified.issuer", into(&anyIssuer, settings.ParseBool)},
		row{prefix + "clock.skew.seconds", into(&c.ClockSkew, seconds)},
		row{prefix + "sub.claim.name", into(&c.SubjectClaim, text)})
	need := func(ok bool, key, why string) {
		if !ok {
			r.reject(login.OAuthBearer, prefix+key, "%s", why)
		}
	}
	need(len(c.Audiences) > 0 || anyAudience, "expected.audience", "tokens issued for any other service would be "+
		"accepted: set it, or "+prefix+"allow.unverified.audience=true")
	need(c.Issuer != "" || anyIssuer, "expected.issuer", "tokens from any issuer that shares the keys would be "+
		"accepted: set it, or "+prefix+"allow.unverified.issuer=true")
	need(c.ClockSkew >= 0, "clock.skew.seconds", "must be at least 0")
	need(c.SubjectClaim != "", "sub.claim.name", "must name a claim")
	if c.KeySet != nil && c.KeySet.Scheme == "http" && !loopback(c.KeySet.Hostname()) {
		r.reader.settings.warn("%sjwks.endpoint.url of listener %s does not use TLS: anyone who can alter its responses "+
			"can authenticate as any user; use https", prefix, r.listener)
	}
	return c
}

func keySetURL(text string) (*url.URL, error) {
	at, err := url.Parse(text)
	if err == nil && (at.Scheme == "file" || at.Host != "" && (at.Scheme == "https" || at.Scheme == "http")) {
		return at, nil
	}
	return nil, errors.New("OAUTHBEARER accepts only signed tokens and requires the issuer's keys: expected " +
		"https://HOST/PATH or file:///PATH")
}

// issuerTLS returns the TLS configuration for the JWKS endpoint. As in Kafka, it comes from the login module's ssl.*
// options.
func (r saslReader) issuerTLS() *tls.Config {
	options, _ := r.options(login.OAuthBearer)
	config, err := keystore.ClientConfig(func(key string) string {
		value, given := options[key]
		if !given && key == "ssl.endpoint.identification.algorithm" {
			return "https"
		}
		return value
	})
	if err != nil {
		r.reject(login.OAuthBearer, jaasSetting, "%w", err)
	}
	return config
}
