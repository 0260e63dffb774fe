package login

import (
	"crypto/rand"
	"slices"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// The secret for the salts of unknown users is a setting of a broker resource that no request can name. All releases
// keep it in the metadata and in checkpoints. It cannot derive from a credential: anybody could then guess that
// password offline.
const (
	SecretResource = "+0"
	secretKey      = "scram.salt.secret" //nolint:gosec // a name
)

// MissingSecret returns the command that stores the secret, if it is due. It also signs catalog tokens.
func MissingSecret(img *image.Image, listeners map[string]Config) (store command.AlterConfigs, due bool) {
	for _, listener := range listeners {
		for _, mechanism := range []string{ScramSHA256, ScramSHA512, Plain} {
			due = due || slices.Contains(listener.Mechanisms, mechanism)
		}
	}
	if !due || img.BrokerConfig(SecretResource)[secretKey] != "" || hasOlderBroker(img) {
		return store, false
	}
	return command.AlterConfigs{
		Resource: command.ResourceBroker, Name: SecretResource,
		Ops: []command.ConfigOp{{Name: secretKey, Value: new(rand.Text())}},
	}, true
}

// hasOlderBroker reports whether a broker does not know the secret, also after a downgrade. No broker uses it then,
// because salts that differ between brokers would reveal which users are unknown.
func hasOlderBroker(img *image.Image) bool {
	return len(img.Voters) > 0 &&
		slices.ContainsFunc(img.Brokers, func(broker *image.Broker) bool { return !img.PublishesSettings(broker.ID) })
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
