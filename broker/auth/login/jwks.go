package login

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

var errNoUsableKey = errors.New("the key set has no usable RSA, EC or Ed25519 signing key")

// fetchedKeys is the content of a JSON Web Key Set (RFC 7517). Keys for encryption are in neither list.
type fetchedKeys struct {
	usable  []jose.JSONWebKey
	dropped []string // the id of each unusable key, with the reason
}

// publicJWK holds the fields of a JSON Web Key that are needed to verify a signature. Certificates (x5c) are not
// needed, and are ignored.
type publicJWK struct {
	Type      string `json:"kty"`
	ID        string `json:"kid,omitempty"`
	Use       string `json:"use,omitempty"`
	Algorithm string `json:"alg,omitempty"`
	Curve     string `json:"crv,omitempty"`
	N         string `json:"n,omitempty"`
	E         string `json:"e,omitempty"`
	X         string `json:"x,omitempty"`
	Y         string `json:"y,omitempty"`
}

// readKeys parses a JSON Web Key Set. keys.dropped is valid even if the error is errNoUsableKey.
func readKeys(from io.Reader) (keys fetchedKeys, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.NewDecoder(io.LimitReader(from, maxKeySetBytes)).Decode(&set); err != nil {
		return keys, fmt.Errorf("not a JSON key set of at most %d bytes: %w", maxKeySetBytes, err)
	}
	if set.Keys == nil {
		return keys, errors.New(`it has no "keys": use the URL in the issuer's jwks_uri`)
	}
	for _, raw := range set.Keys {
		var (
			members publicJWK
			key     jose.JSONWebKey
		)
		err := json.Unmarshal(raw, &members)
		if members.Use != "" && members.Use != "sig" {
			continue
		}
		if err == nil {
			key, err = members.key()
		}
		if err != nil {
			keys.dropped = append(keys.dropped, fmt.Sprintf("%.100q: %.200s", members.ID, err))
		} else {
			keys.usable = append(keys.usable, key)
		}
	}
	if len(keys.usable) == 0 {
		return keys, errNoUsableKey
	}
	return keys, nil
}

// key decodes the public key. It accepts numbers as Kafka's library does: in either base64 alphabet, with or without
// padding and leading zeros.
func (j publicJWK) key() (key jose.JSONWebKey, err error) {
	if j.Type != "RSA" && j.Type != "EC" && j.Type != "OKP" {
		return key, fmt.Errorf("its type is %q, not RSA, EC or OKP", j.Type)
	}
	coordinateBytes := map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}[j.Curve]
	for _, member := range []*string{&j.N, &j.E, &j.X, &j.Y} {
		number, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(*member))
		if err != nil {
			return key, err
		}
		if j.Type == "EC" && len(number) > 0 {
			number = bytes.TrimLeft(number, "\x00")
			number = slices.Concat(make([]byte, max(coordinateBytes-len(number), 0)), number)
		}
		*member = base64.RawURLEncoding.EncodeToString(number)
	}
	strict, _ := json.Marshal(j) // strings can always be encoded
	if err = key.UnmarshalJSON(strict); err == nil && !key.Valid() {
		err = errors.New("it is incomplete")
	}
	return key, err
}
