package login

import (
	"crypto/rand"
	"slices"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// The location of the cluster secret, which seeds the fake SCRAM salts sent for unknown users and signs catalog tokens.
// It is stored as a setting of a broker resource that no request can name, because the metadata and its
// checkpoints preserve broker settings. It must not be derived from a credential, or anybody could guess that password
// offline.
const (
	SecretResource = "+0"
	secretKey      = "scram.salt.secret" //nolint:gosec // a name
)

// MissingSecret returns the command that stores a new cluster secret. due is true if a listener needs the secret, none
// is stored, and all brokers support it. The secret seeds decoy salts and signs catalog tokens.
func MissingSecret(img *image.Image, listeners map[string]Config) (store command.AlterConfigs, due bool) {
	for _, listener := range listeners {
		for _, mechanism := range []string{ScramSHA256, ScramSHA512, Plain} {
			due = due || slices.Contains(listener.Mechanisms, mechanism)
		}
	}
	if !due || img.BrokerConfig(SecretResource)[secretKey] != "" {
		return store, false
	}
	return command.AlterConfigs{
		Resource: command.ResourceBroker, Name: SecretResource,
		Ops: []command.ConfigOp{{Name: secretKey, Value: new(rand.Text())}},
	}, true
}

// clusterSecret returns the stored secret, or "".
func (u *users) clusterSecret() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.image == nil {
		return ""
	}
	return u.image.BrokerConfig(SecretResource)[secretKey]
}
