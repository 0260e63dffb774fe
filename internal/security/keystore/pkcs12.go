package keystore

import (
	"bytes"
	"crypto/hmac"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"hash"
	"slices"
)

const (
	oidData          = "1.2.840.113549.1.7.1"
	oidEncryptedData = "1.2.840.113549.1.7.6"
	oidKeyBag        = "1.2.840.113549.1.12.10.1.1"
	oidShroudedBag   = "1.2.840.113549.1.12.10.1.2"
	oidCertBag       = "1.2.840.113549.1.12.10.1.3"
	oidFriendlyName  = "1.2.840.113549.1.9.20"
	oidLocalKeyID    = "1.2.840.113549.1.9.21"
	oidJavaTrusted   = "2.16.840.1.113894.746875.1.1"
	oidPBMAC1        = "1.2.840.113549.1.5.14"
)

// pfx is a PKCS12 file (RFC 7292).
type pfx struct {
	Version int
	Safes   octets
	MAC     macData `asn1:"optional"`
}

// octets is an OCTET STRING with a type identifier. It represents both a PKCS12 file's outer ContentInfo and a CertBag.
type octets struct {
	Type asn1.ObjectIdentifier
	Data []byte `asn1:"explicit,tag:0"`
}

type macData struct {
	Digest struct {
		Algorithm pkix.AlgorithmIdentifier
		Sum       []byte
	}
	Salt       []byte
	Iterations int `asn1:"optional,default:1"`
}

// bag is a PKCS12 SafeBag, which holds a key or a certificate. The type is also used for a safe, the ContentInfo that
// holds bags, which has the same ASN.1 form without attributes.
type bag struct {
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"explicit,tag:0"`
	Attributes []struct {
		Type   asn1.ObjectIdentifier
		Values asn1.RawValue
	} `asn1:"set,optional"`
}

// attribute returns the encoded value of the attribute with the given object identifier, or nil if the bag lacks it.
func (b bag) attribute(id string) []byte {
	for _, a := range b.Attributes {
		if a.Type.String() == id {
			return a.Values.Bytes
		}
	}
	return nil
}

// readPKCS12 parses a PKCS12 file. As in Java, the MAC is optional, and is not verified if password is empty.
func readPKCS12(data []byte, password string) (entries, error) {
	var (
		file  pfx
		safes []bag
		bags  []bag
	)
	err := unmarshalBER(data, &file)
	if err == nil && password != "" && len(file.MAC.Digest.Algorithm.Algorithm) > 0 {
		err = file.MAC.verify(file.Safes.Data, password)
	}
	if err == nil {
		err = unmarshalBER(file.Safes.Data, &safes)
	}
	for i := 0; err == nil && i < len(safes); i++ {
		var more []bag
		more, err = openSafe(safes[i], password)
		bags = append(bags, more...)
	}
	var store entries
	if err == nil {
		store, err = sortBags(bags)
	}
	switch {
	case errors.Is(err, errKeyPassword):
		err = errStorePassword
	case errors.Is(err, errBER):
		err = fmt.Errorf("it is not PKCS12, or it is corrupt: %w", err)
	}
	return store, err
}

func (m macData) verify(content []byte, password string) error {
	digest, keys, err := m.keys(password)
	if err != nil {
		return err
	}
	for _, key := range keys {
		mac := hmac.New(digest, key)
		mac.Write(content)
		if hmac.Equal(mac.Sum(nil), m.Digest.Sum) {
			return nil
		}
	}
	return errStorePassword
}

// keys returns the MAC's hash function and the keys to try: a single key for PBMAC1, and otherwise one for each
// encoding of the password from pkcs12Passwords.
func (m macData) keys(password string) (digest func() hash.Hash, keys [][]byte, err error) {
	algorithm := m.Digest.Algorithm
	if algorithm.Algorithm.String() == oidPBMAC1 {
		var steps twoStep
		if _, err := asn1.Unmarshal(algorithm.Parameters.FullBytes, &steps); err != nil {
			return nil, nil, errParameters
		}
		if digest, err = hashOf(steps.Use.Algorithm); err != nil {
			return nil, nil, err
		}
		key, err := steps.key(password, 0)
		return digest, [][]byte{key}, err
	}
	s := salted{Salt: m.Salt, Iterations: m.Iterations}
	digest, err = hashOf(algorithm.Algorithm)
	if err = errors.Join(err, s.check()); err != nil {
		return nil, nil, err
	}
	for _, form := range pkcs12Passwords(password) {
		keys = append(keys, s.pkcs12Key(digest, form, forMAC, digest().Size()))
	}
	return digest, keys, nil
}

func openSafe(safe bag, password string) (bags []bag, err error) {
	var plain []byte
	switch safe.Type.String() {
	case oidData:
		err = unmarshalBER(safe.Value.Bytes, &plain)
	case oidEncryptedData:
		plain, err = decryptSafe(safe.Value.Bytes, password)
	default:
		err = unsupported(safe.Type)
	}
	if err == nil {
		err = unmarshalBER(plain, &bags)
	}
	return bags, err
}

func decryptSafe(der []byte, password string) ([]byte, error) {
	var safe struct {
		Version int
		Content struct {
			Type   asn1.ObjectIdentifier
			Scheme pkix.AlgorithmIdentifier
			Data   asn1.RawValue
		}
	}
	if err := unmarshalBER(der, &safe); err != nil {
		return nil, err
	}
	// The data is an implicitly tagged octet string, which BER may split into pieces. Restore its universal tag, so that
	// unmarshalBER joins them.
	data := safe.Content.Data
	data.Class, data.Tag, data.FullBytes = asn1.ClassUniversal, asn1.TagOctetString, nil
	var encrypted []byte
	der, err := asn1.Marshal(data)
	if err != nil || unmarshalBER(der, &encrypted) != nil {
		return nil, errBER
	}
	return decrypt(safe.Content.Scheme, encrypted, password)
}

// sortBags divides bags into keys and trusted certificates, and pairs each key with its certificate. Bags of other
// kinds, such as secret keys, are ignored.
func sortBags(bags []bag) (store entries, err error) {
	var (
		certificates [][]byte
		byKeyID      = map[string][]byte{}
	)
	for _, b := range bags {
		if b.Type.String() != oidCertBag {
			continue
		}
		var certificate octets
		if err := unmarshalBER(b.Value.Bytes, &certificate); err != nil {
			return entries{}, err
		}
		certificates = append(certificates, certificate.Data)
		if b.attribute(oidJavaTrusted) != nil {
			store.trusted = append(store.trusted, certificate.Data)
		} else if id := string(b.attribute(oidLocalKeyID)); id != "" || len(certificates) == 1 {
			byKeyID[id] = certificate.Data // a key without an id is paired with the first certificate, if that has no id either
		}
	}
	known := slices.Clone(store.trusted)
	for _, b := range bags {
		kind := b.Type.String()
		if kind != oidKeyBag && kind != oidShroudedBag {
			continue
		}
		var name string
		_, _ = asn1.Unmarshal(b.attribute(oidFriendlyName), &name) // the name is optional
		key := keyEntry{alias: name, own: byKeyID[string(b.attribute(oidLocalKeyID))], others: certificates}
		key.decrypt = func(password string) ([]byte, error) {
			if kind == oidKeyBag {
				return b.Value.Bytes, nil
			}
			return decryptKey(b.Value.Bytes, password)
		}
		store.keys, known = append(store.keys, key), append(known, key.own)
	}
	for _, certificate := range certificates {
		if !slices.ContainsFunc(known, func(der []byte) bool { return bytes.Equal(der, certificate) }) {
			store.unmarked++
		}
	}
	return store, nil
}
