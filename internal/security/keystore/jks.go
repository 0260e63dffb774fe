package keystore

import (
	"bytes"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/asn1"
	"errors"
	"slices"
)

// The kinds of entries in a JKS file.
const (
	jksPrivateKey  = 1
	jksCertificate = 2
)

var errJKSDamaged = errors.New("the JKS file is corrupt")

func isJKS(data []byte) bool { return bytes.HasPrefix(data, []byte("\xfe\xed\xfe\xed")) }

// jksReader reads the big-endian fields of a JKS file. Past the end it returns zero values and sets short.
type jksReader struct {
	rest    []byte
	version uint64
	short   bool
}

func (r *jksReader) take(count uint64) (taken []byte) {
	if r.short = r.short || count > uint64(len(r.rest)); !r.short {
		taken, r.rest = r.rest[:count], r.rest[count:]
	}
	return taken
}

func (r *jksReader) number(size uint64) (value uint64) {
	for _, b := range r.take(size) {
		value = value<<8 | uint64(b)
	}
	return value
}

func (r *jksReader) certificate() []byte {
	if r.version == 2 {
		r.take(r.number(2)) // skip the certificate type, "X.509"
	}
	return r.take(r.number(4))
}

func (r *jksReader) key(alias string) keyEntry {
	protected := r.take(r.number(4))
	key := keyEntry{alias: alias, decrypt: func(password string) ([]byte, error) {
		return decryptJKSKey(protected, password)
	}}
	for count := r.number(4); count > 0 && !r.short; count-- {
		key.others = append(key.others, r.certificate())
	}
	if len(key.others) > 0 {
		key.own, key.others = key.others[0], key.others[1:]
	}
	return key
}

// readJKS parses a JKS file. As in Java, the checksum is not verified if password is empty.
func readJKS(data []byte, password string) (store entries, err error) {
	r := jksReader{rest: data[4:]}
	r.version = r.number(4)
	for count := r.number(4); count > 0 && !r.short; count-- {
		kind, alias := r.number(4), string(r.take(r.number(2)))
		r.take(8) // skip the creation time
		switch kind {
		case jksPrivateKey:
			store.keys = append(store.keys, r.key(alias))
		case jksCertificate:
			store.trusted = append(store.trusted, r.certificate())
		default:
			return entries{}, errJKSDamaged
		}
	}
	body := data[:len(data)-len(r.rest)]
	checksum := r.take(sha1.Size)
	switch {
	case r.short || r.version != 1 && r.version != 2:
		return entries{}, errJKSDamaged
	case password != "" && !slices.ContainsFunc(widePasswords(password), func(wide []byte) bool {
		return bytes.Equal(checksum, sha1Of(wide, []byte("Mighty Aphrodite"), body))
	}):
		return entries{}, errStorePassword
	}
	return store, nil
}

// decryptJKSKey decrypts a private key that is protected with the proprietary JKS scheme. The data consists of a salt,
// the key XORed with a chain of SHA-1 hashes, and a checksum.
func decryptJKSKey(protected []byte, password string) ([]byte, error) {
	var info encryptedKey
	if _, err := asn1.Unmarshal(protected, &info); err != nil || len(info.Data) < 2*sha1.Size {
		return nil, errJKSDamaged
	}
	end := len(info.Data) - sha1.Size
	for _, wide := range widePasswords(password) {
		mask, plain := info.Data[:sha1.Size], bytes.Clone(info.Data[sha1.Size:end])
		for part := range slices.Chunk(plain, sha1.Size) {
			mask = sha1Of(wide, mask)
			subtle.XORBytes(part, part, mask)
		}
		if bytes.Equal(info.Data[end:], sha1Of(wide, plain)) {
			return plain, nil
		}
	}
	return nil, errKeyPassword
}

func sha1Of(parts ...[]byte) []byte {
	sum := sha1.Sum(slices.Concat(parts...))
	return sum[:]
}
