package s3

import (
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
)

const (
	// keyFileVariable is the environment variable that names the file of SSE-C keys. The path is not part of the store's
	// URL, because brokers pass that URL to readers, and a broker must not choose which of a reader's files is sent to a
	// host.
	keyFileVariable = "FIRN_SSE_C_KEY_FILE"
	// customerKeyBytes is the size of an AES-256 key.
	customerKeyBytes = 32
	// maxCustomerKeys limits the number of keys in the key file, because a read may need one request per key.
	maxCustomerKeys = 8
	// maxKeyFileBytes limits the size of the key file. It is large enough to allow for comments.
	maxKeyFileBytes = 16 << 10
)

// customerKeys holds the customer-provided encryption keys (SSE-C) from the key file.
type customerKeys struct {
	// choices holds the request headers for each key. The first key encrypts new objects. The last entry is nil, for
	// objects written without SSE-C.
	choices []sseHeaders
	fitted  atomic.Int32 // index in choices of the last key that worked for a read
}

// loadCustomerKeys reads the file named by keyFileVariable. Its errors include neither the file's content nor its name,
// because the variable may have been set to a key by mistake.
func loadCustomerKeys() (*customerKeys, error) {
	name := os.Getenv(keyFileVariable)
	if name == "" {
		return nil, fmt.Errorf("sse=c requires a key: set %s to the path of a key file", keyFileVariable)
	}
	keys, err := readCustomerKeys(name)
	if named := (*fs.PathError)(nil); errors.As(err, &named) {
		err = named.Err
	}
	if err != nil {
		return nil, fmt.Errorf("the file named by %s: %w", keyFileVariable, err)
	}
	return keys, nil
}

func readCustomerKeys(name string) (*customerKeys, error) {
	file, err := os.Open(name) //nolint:gosec // the operator names it
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxKeyFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxKeyFileBytes {
		return nil, fmt.Errorf("it is larger than %d bytes", maxKeyFileBytes)
	}
	return parseCustomerKeys(string(text))
}

func parseCustomerKeys(text string) (*customerKeys, error) {
	var choices []sseHeaders
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		key, err := base64.StdEncoding.Strict().DecodeString(line)
		if err != nil || len(key) != customerKeyBytes {
			return nil, fmt.Errorf("line %d is not a key in the format of `openssl rand -base64 %d`", i+1, customerKeyBytes)
		}
		digest := md5.Sum(key)
		choices = append(choices, sseHeaders{
			customerAlgorithmHeader: algorithmAES,
			customerKeyHeader:       base64.StdEncoding.EncodeToString(key),
			customerDigestHeader:    base64.StdEncoding.EncodeToString(digest[:]),
		})
	}
	if len(choices) == 0 || len(choices) > maxCustomerKeys {
		return nil, fmt.Errorf("it has %d keys, but must have 1 to %d", len(choices), maxCustomerKeys)
	}
	return &customerKeys{choices: append(choices, nil)}, nil
}

// current returns the headers for the key that encrypts new objects.
func (k *customerKeys) current() sseHeaders { return k.choices[0] }

// hide removes the keys from a message, because a store or a proxy may quote a rejected request.
func (k *customerKeys) hide(message string) string {
	if k == nil {
		return message
	}
	for _, choice := range k.choices[:len(k.choices)-1] {
		message = strings.ReplaceAll(message, choice[customerKeyHeader], "[hidden]")
	}
	return message
}
