package login

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestKeysAreReadAsIssuersPublishThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			short jose.JSONWebKey
			point []byte // a tag, x and y
		)
		for len(point) == 0 || point[1] != 0 {
			short = newKey("k")
			point, _ = short.Key.(*ecdsa.PrivateKey).PublicKey.Bytes()
		}
		private, err := rsa.GenerateKey(rand.Reader, 1024)
		must(t, err)
		large := jose.JSONWebKey{Key: private, KeyID: "k", Algorithm: "RS256"}
		raw, padded := base64.RawURLEncoding.EncodeToString, base64.StdEncoding.EncodeToString
		negative := certtest.NewCA("ca").Certificate.Raw
		negative[strings.Index(string(negative), "\xa0\x03\x02\x01\x02\x02")+7] = 0x80 // the serial number
		const ec, modulus = `"kty":"EC","crv":"P-256","x":%q,"y":%q`, `"kty":"RSA","e":"AQAB","n":%q`
		i := newIssuer(t, newKey("first"))
		for members, key := range map[string]jose.JSONWebKey{
			fmt.Sprintf(ec, raw(point[2:33]), raw(point[33:])):                           short,
			fmt.Sprintf(ec, padded(point[1:33]), raw(append([]byte{0}, point[33:]...))):  short,
			fmt.Sprintf(modulus, padded(private.N.Bytes())):                              large,
			fmt.Sprintf(modulus+`,"x5c":[%q]`, raw(private.N.Bytes()), padded(negative)): large,
			fmt.Sprintf(modulus+`,"x5t":"no hash"`, raw(private.N.Bytes())):              large,
		} {
			key.KeyID = rand.Text()
			i.published.Store(fmt.Sprintf(`{"keys":[{"kid":%q,%s}]}`, key.KeyID, members))
			time.Sleep(2 * time.Hour)
			if !i.takes(token(t, key, nil)) {
				t.Errorf("rejected: %s", members)
			}
		}
	})
}

func TestAnUnusableSetIsReportedAndReplacesNothing(t *testing.T) {
	var log strings.Builder
	dir, registry := t.TempDir(), prometheus.NewRegistry()
	const bad = `{"kid":"bad","kty":"EC","crv":"P-256","x":"AQ","y":"AQ"},{"kid":"other","use":"enc"}`
	file := certtest.Write(dir, "keys", []byte(`{"keys":[]}`))
	k, err := newKeySet(slog.New(slog.NewTextHandler(&log, nil)), nil,
		&TokenConfig{KeySet: &url.URL{Scheme: "file", Path: file}}, newMetrics(registry, "L"))
	must(t, err)
	good, err := new(newKey("good")).Public().MarshalJSON()
	must(t, err)
	for i, keys := range []string{string(good) + "," + bad, bad, ""} {
		certtest.Write(dir, "keys", []byte(`{"keys":[`+keys+`]}`))
		if err := k.refresh(t.Context()); (err == nil) != (i == 0) || len(k.known("good")) != 1 {
			t.Errorf("after set %d: %v, with %d keys", i, err, len(k.keys))
		}
	}
	if strings.Count(log.String(), "bad") != 1 || strings.Contains(log.String(), "other") {
		t.Errorf("the log is not one line about the bad key:\n%s", &log)
	}
	families, err := registry.Gather()
	must(t, err)
	var dropped float64
	for _, family := range families {
		if family.GetName() == "firn_login_key_set_dropped_keys_total" {
			dropped = family.GetMetric()[0].GetCounter().GetValue()
		}
	}
	if dropped != 2 {
		t.Errorf("%v dropped keys are counted", dropped)
	}
}
