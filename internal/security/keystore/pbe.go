package keystore

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des" //nolint:gosec // only to read existing key stores
	"crypto/md5"
	"crypto/sha1"
	"crypto/x509/pkix"
	"encoding/asn1"
	"hash"
	"slices"
)

const (
	oidPBES2      = "1.2.840.113549.1.5.13"
	oidPBEMD5DES  = "1.2.840.113549.1.5.3"
	oidPBESHA1DES = "1.2.840.113549.1.5.10"
)

// encryptedKey is EncryptedPrivateKeyInfo of RFC 5958.
type encryptedKey struct {
	Scheme pkix.AlgorithmIdentifier
	Data   []byte
}

// decryptKey decrypts a DER-encoded EncryptedPrivateKeyInfo and returns the PKCS8 key.
func decryptKey(der []byte, password string) ([]byte, error) {
	var k encryptedKey
	if _, err := asn1.Unmarshal(der, &k); err != nil {
		return nil, errParameters
	}
	return decrypt(k.Scheme, k.Data, password)
}

// blockCipher is a cipher's constructor together with its key size in bytes.
type blockCipher struct {
	create  func(key []byte) (cipher.Block, error)
	keySize int
}

// cipherOf returns the cipher for the object identifier of a PBES2 encryption scheme or a PKCS12 scheme.
func cipherOf(id asn1.ObjectIdentifier) (blockCipher, error) {
	const nist, pkcs12 = "2.16.840.1.101.3.4.1.", "1.2.840.113549.1.12.1."
	switch id.String() {
	case nist + "2":
		return blockCipher{aes.NewCipher, 16}, nil
	case nist + "22":
		return blockCipher{aes.NewCipher, 24}, nil
	case nist + "42":
		return blockCipher{aes.NewCipher, 32}, nil
	case "1.3.14.3.2.7":
		return blockCipher{newDES, 8}, nil
	case "1.2.840.113549.3.7", pkcs12 + "3":
		return blockCipher{newDES, 24}, nil
	case pkcs12 + "4":
		return blockCipher{newDES, 16}, nil
	case pkcs12 + "5":
		return blockCipher{newRC2, 16}, nil
	case pkcs12 + "6":
		return blockCipher{newRC2, 5}, nil
	}
	return blockCipher{}, unsupported(id)
}

// newDES returns a Triple DES cipher for a key of 8, 16 or 24 bytes. With 8 bytes, it is equivalent to single DES.
func newDES(key []byte) (cipher.Block, error) {
	return des.NewTripleDESCipher(slices.Repeat(key, 3)[:24]) //nolint:gosec // only to read existing key stores
}

// decrypt decrypts an ASN.1 sequence with a password-based scheme. It returns errKeyPassword if the password is wrong.
func decrypt(scheme pkix.AlgorithmIdentifier, data []byte, password string) ([]byte, error) {
	switch scheme.Algorithm.String() {
	case oidPBES2:
		return decryptPBES2(scheme, data, password)
	case oidPBEMD5DES:
		return decryptPBES1(scheme, md5.New(), data, password)
	case oidPBESHA1DES:
		return decryptPBES1(scheme, sha1.New(), data, password)
	}
	c, err := cipherOf(scheme.Algorithm)
	if err != nil {
		return nil, err
	}
	s, err := saltedOf(scheme)
	if err != nil {
		return nil, err
	}
	var plain []byte
	for _, form := range pkcs12Passwords(password) {
		key, iv := s.pkcs12Key(sha1.New, form, forKey, c.keySize), s.pkcs12Key(sha1.New, form, forIV, des.BlockSize)
		if plain, err = c.decrypt(key, iv, data); err == nil {
			break
		}
	}
	return plain, err
}

func decryptPBES1(scheme pkix.AlgorithmIdentifier, h hash.Hash, data []byte, password string) ([]byte, error) {
	s, err := saltedOf(scheme)
	if err != nil {
		return nil, err
	}
	derived := iterate(h, append([]byte(password), s.Salt...), s.Iterations)
	return blockCipher{create: newDES}.decrypt(derived[:8], derived[8:16], data)
}

func decryptPBES2(scheme pkix.AlgorithmIdentifier, data []byte, password string) ([]byte, error) {
	var steps twoStep
	if _, err := asn1.Unmarshal(scheme.Parameters.FullBytes, &steps); err != nil {
		return nil, errParameters
	}
	c, err := cipherOf(steps.Use.Algorithm)
	if err != nil {
		return nil, err
	}
	key, err := steps.key(password, c.keySize)
	if err != nil {
		return nil, err
	}
	return c.decrypt(key, steps.Use.Parameters.Bytes, data)
}

// decrypt decrypts data in CBC mode. CBC is not authenticated, so invalid padding or invalid ASN.1 in the result is
// taken to mean a wrong password (errKeyPassword).
func (c blockCipher) decrypt(key, iv, data []byte) ([]byte, error) {
	b, err := c.create(key)
	if err != nil {
		return nil, err
	}
	if len(iv) != b.BlockSize() || len(data) == 0 || len(data)%b.BlockSize() != 0 {
		return nil, errParameters
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(b, iv).CryptBlocks(plain, data)
	last := plain[len(plain)-1:]
	plain, padded := bytes.CutSuffix(plain, bytes.Repeat(last, int(last[0])))
	if !padded || !isDER(plain) || unmarshalBER(plain, new(asn1.RawValue)) != nil {
		return nil, errKeyPassword
	}
	return plain, nil
}
