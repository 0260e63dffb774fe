package login

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// issuer serves its keys by HTTPS, in a network in memory, to a door.
type issuer struct {
	*door
	published atomic.Value // JSON; "" is an outage
	fetches   atomic.Int32
}

func newIssuer(t testing.TB, keys ...jose.JSONWebKey) *issuer {
	i, memory, ca := &issuer{}, network.NewMemory(), certtest.NewCA("ca")
	i.publish(keys...)
	listener, err := memory.Host("localhost").Listen(t.Context(), "localhost:443")
	must(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		i.fetches.Add(1)
		if i.published.Load() == "" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, i.published.Load())
	})}
	go server.Serve(tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{ca.Issue("issuer", "localhost").TLS()}}))
	t.Cleanup(func() { server.Close() })
	i.door = newDoor(t, memory.Host("localhost"), Config{Mechanisms: []string{OAuthBearer}, Tokens: &TokenConfig{
		KeySet: &url.URL{Scheme: "https", Host: "localhost"}, TLS: &tls.Config{RootCAs: ca.Pool()},
		Refresh: time.Hour, Backoff: time.Second, MaxBackoff: 4 * time.Second, ClockSkew: 30 * time.Second,
		Audiences: []string{"kafka", "firn"}, Issuer: "us", SubjectClaim: "sub",
	}})
	return i
}

func (i *issuer) publish(keys ...jose.JSONWebKey) {
	list := []any{map[string]string{"kty": "of the future"}}
	for _, key := range keys {
		if _, secret := key.Key.([]byte); !secret {
			key = key.Public()
		}
		list = append(list, key)
	}
	encoded, _ := json.Marshal(map[string]any{"keys": list})
	i.published.Store(string(encoded))
}

func newKey(id string) jose.JSONWebKey {
	private, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	return jose.JSONWebKey{Key: private, KeyID: id, Algorithm: "ES256"}
}

type claims = map[string]any

func in(d time.Duration) int64 { return time.Now().Add(d).Unix() }

// token is a good one of alice, but for some claims.
func token(t testing.TB, key jose.JSONWebKey, but claims) string {
	t.Helper()
	all := claims{"sub": "alice", "iss": "us", "aud": "firn", "iat": in(0), "exp": in(time.Hour)}
	maps.Copy(all, but)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key.Key},
		(&jose.SignerOptions{}).WithHeader("kid", key.KeyID))
	must(t, err)
	text, err := jwt.Signed(signer).Claims(all).Serialize()
	must(t, err)
	return text
}

func bearing(token string) string { return "n,,\x01auth=Bearer " + token + "\x01trace=1\x01\x01" }

// takes goes through a login, and through the two steps of its refusal.
func (i *issuer) takes(token string) bool {
	i.t.Helper()
	s := i.knock(OAuthBearer)
	got := say(s, bearing(token))
	if !s.LoggedIn() && (got.ErrorCode != 0 || string(got.SASLAuthBytes) != `{"status":"invalid_token"}` ||
		say(s, "\x01").ErrorCode != loginFailed) {
		i.t.Errorf("the refusal begins with %+v", got)
	}
	return s.LoggedIn()
}

// No token is accepted without validation.
func TestTokenValidation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, edwards, _ := ed25519.GenerateKey(rand.Reader)
		large, err := rsa.GenerateKey(rand.Reader, 1024)
		must(t, err)
		as := func(key crypto.PrivateKey, id, algorithm string) jose.JSONWebKey {
			return jose.JSONWebKey{Key: key, KeyID: id, Algorithm: algorithm}
		}
		key, forEncryption, shared := newKey("1"), newKey("enc"), as(make([]byte, 32), "oct", "HS256")
		forEncryption.Use = "enc"
		i := newIssuer(t, key, forEncryption, shared, as(edwards, "ed", ""), as(large, "rsa", "RS256"))
		for name, text := range map[string]string{
			"ECDSA": token(t, key, nil), "RSA": token(t, as(large, "rsa", "RS256"), nil),
			"EdDSA without a key id":  token(t, as(edwards, "", "EdDSA"), nil),
			"one of two audiences":    token(t, key, claims{"aud": []string{"other", "kafka"}}),
			"expired within the skew": token(t, key, claims{"exp": in(-29 * time.Second)}),
		} {
			if !i.takes(text) {
				t.Errorf("refused: %s", name)
			}
		}
		parts := strings.Split(token(t, key, nil), ".")
		for name, text := range map[string]string{
			"a foreign key": token(t, newKey("1"), nil), "a key for encryption": token(t, forEncryption, nil),
			"HMAC with the public key":  token(t, as([]byte(edwards.Public().(ed25519.PublicKey)), "ed", "HS256"), nil),
			"HMAC with a published key": token(t, shared, nil),
			"another algorithm":         token(t, as(large, "rsa", "PS256"), nil),
			"no signature":              base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + ".",
			"expired":                   token(t, key, claims{"exp": in(-30 * time.Second)}),
			"not yet valid":             token(t, key, claims{"nbf": in(time.Minute)}),
			"no end":                    token(t, key, claims{"exp": nil}), "no start": token(t, key, claims{"iat": nil}),
			"another issuer": token(t, key, claims{"iss": "them"}), "no subject": token(t, key, claims{"sub": " "}),
			"another audience": token(t, key, claims{"aud": "mail"}), "no audience": token(t, key, claims{"aud": nil}),
		} {
			if i.takes(text) {
				t.Errorf("taken: %s", name)
			}
		}
		if got := say(i.knock(OAuthBearer), "n,a=admin"+bearing(token(t, key, nil))[2:]); got.ErrorCode != loginFailed {
			t.Errorf("alice acts for admin: %d", got.ErrorCode)
		}
		i.config.Tokens.SubjectClaim = "name"
		if ticket, err := i.TokenTicket(t.Context(), "", token(t, key, claims{"name": "bob"})); ticket.Principal != "User:bob" {
			t.Errorf("by another claim: %q, %v", ticket.Principal, err)
		}
	})
}

// An issuer's new key works immediately, and a withdrawn one stops working.
func TestIssuerKeyRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next, unknown := newKey("old"), newKey("next"), token(t, newKey("unknown"), nil)
		i := newIssuer(t, old)
		expect := func(when string, key jose.JSONWebKey, taken bool, fetches int32) {
			t.Helper()
			if got := i.takes(token(t, key, nil)); got != taken || i.fetches.Load() != fetches {
				t.Errorf("%s: taken %v after %d fetches", when, got, i.fetches.Load())
			}
		}
		expect("at the start", old, true, 1)
		i.publish(old, next)
		expect("a new key", next, true, 2)
		time.Sleep(extraFetchEvery)
		for range 1000 {
			i.takes(unknown)
		}
		expect("after unknown keys", old, true, 3)
		i.published.Store("")
		time.Sleep(time.Hour + 12*time.Second) // tries after 0, 1, 3, 7 and 11 seconds
		expect("in an outage", old, true, 8)
		i.publish(next)
		time.Sleep(4 * time.Second)
		expect("after it", next, true, 9)
		expect("a withdrawn key", old, false, 10)
	})
}

// A session expires with its token or its lifetime, in every version.
func TestASessionEndsWithItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey("1")
		i := newIssuer(t, key)
		for limit, want := range map[time.Duration]time.Duration{0: 5 * time.Second, time.Hour: 5 * time.Second, time.Second: time.Second} {
			i.config.MaxSession = map[string]time.Duration{OAuthBearer: limit}
			s := i.knock(OAuthBearer)
			told := say(s, bearing(token(t, key, claims{"exp": in(5 * time.Second)}))).SessionLifetimeMillis
			must(t, s.Admit(wire.KeyMetadata, 100, time.Now().Add(want)))
			if err := s.Admit(wire.KeyMetadata, 100, time.Now().Add(want+1)); told != want.Milliseconds() || err != errExpired {
				t.Errorf("with a limit of %v: told %d ms, then %v", limit, told, err)
			}
		}
	})
}

// Nobody gets in who has no password and no key.
func FuzzLoginMessages(f *testing.F) {
	key := newKey("1")
	config := byPassword()
	config.Passwords["alice"] = Secret(rand.Text())
	d := newDoor(f, nil, config, credentialsOf(f, "alice", rand.Text())...)
	d.Listener = new(*d.Listener) // apart from the service, which would fetch keys
	d.config.Tokens = &TokenConfig{SubjectClaim: "sub"}
	d.keys = &keySet{keys: []jose.JSONWebKey{key.Public()}, asked: time.Now().AddDate(1, 0, 0)}
	f.Add("\x00alice\x00pw", "")
	f.Add("n,a=alice,n=alice,r=x,e=1", "c=biws,r=x,p="+strings.Repeat("A", 43)+"=")
	f.Add(bearing(token(f, newKey("1"), nil)), "\x01")
	f.Fuzz(func(t *testing.T, first, second string) {
		for _, mechanism := range []string{Plain, ScramSHA256, ScramSHA512, OAuthBearer} {
			step := d.begin(mechanism)
			_, who, rejected := step(t.Context(), []byte(first))
			if who == nil && rejected == nil {
				_, who, rejected = step(t.Context(), []byte(second))
			}
			if who != nil || rejected == nil {
				t.Errorf("%s does not refuse: %v", mechanism, who)
			}
		}
	})
}
