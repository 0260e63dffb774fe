package keystore

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"
	"unicode/utf16"
)

const (
	oidPBKDF2 = "1.2.840.113549.1.5.12"
	// maxIterations limits a key derivation to a few seconds. Tools use between 2,048 and a million iterations.
	maxIterations = 10_000_000
)

// The purposes of the PKCS12 key derivation (RFC 7292, appendix B.3).
const (
	forKey = 1 + iota
	forIV
	forMAC
)

var errParameters = errors.New("the encrypted data or its parameters are corrupt")

func unsupported(algorithm asn1.ObjectIdentifier) error {
	return fmt.Errorf("the algorithm %s is not supported: convert a key with `openssl pkcs8 -topk8 -v2 aes-256-cbc`, "+
		"and a PKCS12 file with `keytool -importkeystore`", algorithm)
}

// hashOf returns the hash function for an object identifier, which may name the hash itself or its HMAC.
func hashOf(id asn1.ObjectIdentifier) (func() hash.Hash, error) {
	const hmac, nist = "1.2.840.113549.2.", "2.16.840.1.101.3.4.2."
	switch id.String() {
	case "", hmac + "7", "1.3.14.3.2.26": // an absent identifier means SHA-1, the default of PBKDF2
		return sha1.New, nil
	case hmac + "8", nist + "4":
		return sha256.New224, nil
	case hmac + "9", nist + "1":
		return sha256.New, nil
	case hmac + "10", nist + "2":
		return sha512.New384, nil
	case hmac + "11", nist + "3":
		return sha512.New, nil
	case hmac + "12", nist + "5":
		return sha512.New512_224, nil
	case hmac + "13", nist + "6":
		return sha512.New512_256, nil
	}
	return nil, unsupported(id)
}

// salted holds the parameters of a key derivation. Only PBKDF2 has KeyLength and Hash.
type salted struct {
	Salt       []byte
	Iterations int
	KeyLength  int                      `asn1:"optional"`
	Hash       pkix.AlgorithmIdentifier `asn1:"optional"`
}

func (s salted) check() error {
	if s.Iterations < 1 || s.Iterations > maxIterations {
		return fmt.Errorf("the key derivation has %d iterations; the limit is %d", s.Iterations, maxIterations)
	}
	return nil
}

func saltedOf(algorithm pkix.AlgorithmIdentifier) (s salted, err error) {
	if _, err := asn1.Unmarshal(algorithm.Parameters.FullBytes, &s); err != nil {
		return s, errParameters
	}
	return s, s.check()
}

// twoStep holds the parameters of PBES2 or PBMAC1 (RFC 8018): the key derivation function, and the cipher or MAC that
// uses the derived key.
type twoStep struct{ Derivation, Use pkix.AlgorithmIdentifier }

// key derives a key of size bytes with PBKDF2. If size is 0, it uses the key length in the parameters.
func (t twoStep) key(password string, size int) ([]byte, error) {
	if t.Derivation.Algorithm.String() != oidPBKDF2 {
		return nil, unsupported(t.Derivation.Algorithm)
	}
	s, err := saltedOf(t.Derivation)
	if err != nil {
		return nil, err
	}
	digest, err := hashOf(s.Hash.Algorithm)
	if err != nil {
		return nil, err
	}
	if size == 0 {
		if size = s.KeyLength; size < sha1.Size || size > sha512.Size { // RFC 9579, section 9
			return nil, errParameters
		}
	}
	return pbkdf2.Key(digest, password, s.Salt, s.Iterations, size)
}

// widePasswords returns the 16-bit encodings of a password to try. The first is big-endian UTF-16, as Java uses. If it
// differs, the second widens each UTF-8 byte to two bytes, as OpenSSL 1.0 and the keystore-go library do.
func widePasswords(password string) [][]byte {
	var java, bytewise []byte
	for _, unit := range utf16.Encode([]rune(password)) {
		java = binary.BigEndian.AppendUint16(java, unit)
	}
	for _, b := range []byte(password) {
		bytewise = append(bytewise, 0, b)
	}
	return slices.CompactFunc([][]byte{java, bytewise}, bytes.Equal)
}

// pkcs12Passwords returns the encodings from widePasswords, each with a NUL terminator. For an empty password it also
// returns an empty encoding, because some tools omit the terminator.
func pkcs12Passwords(password string) (forms [][]byte) {
	for _, wide := range widePasswords(password) {
		forms = append(forms, append(wide, 0, 0))
	}
	if password == "" {
		forms = append(forms, nil)
	}
	return forms
}

// pkcs12Key derives size bytes of key material from a password, as specified in RFC 7292, appendix B.2.
func (s salted) pkcs12Key(digest func() hash.Hash, password []byte, purpose byte, size int) []byte {
	h := digest()
	width := h.BlockSize()
	fill := func(data []byte) []byte { // repeats data to fill a whole number of hash blocks
		filled := make([]byte, (len(data)+width-1)/width*width)
		for i := range filled {
			filled[i] = data[i%len(data)]
		}
		return filled
	}
	input := slices.Concat(fill(s.Salt), fill(password))
	var key []byte
	for len(key) < size {
		sum := iterate(h, slices.Concat(fill([]byte{purpose}), input), s.Iterations)
		key = append(key, sum...)
		addend := fill(sum)
		for part := range slices.Chunk(input, width) {
			for i, carry := width-1, 1; i >= 0; i-- {
				carry += int(part[i]) + int(addend[i])
				part[i], carry = byte(carry), carry>>8
			}
		}
	}
	return key[:size]
}

// iterate applies h count times, first to data and then to each previous digest. It may overwrite data.
func iterate(h hash.Hash, data []byte, count int) []byte {
	for range count {
		h.Reset()
		h.Write(data)
		data = h.Sum(data[:0])
	}
	return data
}
