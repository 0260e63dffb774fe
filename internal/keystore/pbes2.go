package keystore

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"hash"
)

var (
	errOldEncryption = errors.New("the private key is not encrypted with PBKDF2 and AES-CBC: convert it with " +
		"`openssl pkcs8 -topk8 -v2 aes-256-cbc -in OLD -out NEW`")
	errKeyPassword = errors.New("the private key is encrypted, and ssl.key.password does not open it")
)

const (
	oidPBES2  = "1.2.840.113549.1.5.13"
	oidPBKDF2 = "1.2.840.113549.1.5.12"
	// maxIterations takes some seconds. Tools use between 2 048 and a million.
	maxIterations = 10_000_000
)

// encryptedKey is EncryptedPrivateKeyInfo of RFC 5958 with the parameters of PBES2, RFC 8018.
type encryptedKey struct {
	Scheme struct {
		ID    asn1.ObjectIdentifier
		Parts struct {
			Derivation struct {
				ID         asn1.ObjectIdentifier
				Parameters struct {
					Salt       []byte
					Iterations int
					KeyLength  int                      `asn1:"optional"`
					Hash       pkix.AlgorithmIdentifier `asn1:"optional"`
				}
			}
			Cipher struct {
				ID asn1.ObjectIdentifier
				IV []byte
			}
		}
	}
	Data []byte
}

func decryptKey(der []byte, password string) (any, error) {
	var k encryptedKey
	if _, err := asn1.Unmarshal(der, &k); err != nil || k.Scheme.ID.String() != oidPBES2 {
		return nil, errOldEncryption
	}
	parts := k.Scheme.Parts
	derive := parts.Derivation.Parameters
	digest := map[string]func() hash.Hash{
		"": sha1.New, "1.2.840.113549.2.7": sha1.New, "1.2.840.113549.2.8": sha256.New224,
		"1.2.840.113549.2.9": sha256.New, "1.2.840.113549.2.10": sha512.New384, "1.2.840.113549.2.11": sha512.New,
	}[derive.Hash.Algorithm.String()]
	size := map[string]int{
		"2.16.840.1.101.3.4.1.2": 16, "2.16.840.1.101.3.4.1.22": 24, "2.16.840.1.101.3.4.1.42": 32,
	}[parts.Cipher.ID.String()]
	if parts.Derivation.ID.String() != oidPBKDF2 || digest == nil || size == 0 {
		return nil, errOldEncryption
	}
	if len(parts.Cipher.IV) != aes.BlockSize || len(k.Data) == 0 || len(k.Data)%aes.BlockSize != 0 ||
		derive.Iterations < 1 || derive.Iterations > maxIterations {
		return nil, errors.New("the encrypted private key is damaged")
	}
	secret, err := pbkdf2.Key(digest, password, derive.Salt, derive.Iterations, size)
	if err != nil {
		return nil, err
	}
	blockCipher, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, len(k.Data))
	cipher.NewCBCDecrypter(blockCipher, parts.Cipher.IV).CryptBlocks(plain, k.Data)
	padding := min(int(plain[len(plain)-1]), aes.BlockSize)
	key, err := x509.ParsePKCS8PrivateKey(plain[:len(plain)-padding])
	if err != nil {
		return nil, errKeyPassword
	}
	return key, nil
}
