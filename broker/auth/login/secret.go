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
const secretResource, secretKey = "+0", "scram.salt.secret"

// MissingSecret returns the command that stores the secret for the salts of unknown users, if it is due. That is not
// before all brokers use it, because salts that differ between brokers would reveal which users are unknown.
func MissingSecret(img *image.Image, listeners map[string]Config) (store command.AlterConfigs, due bool) {
	for _, listener := range listeners {
		due = due || slices.Contains(listener.Mechanisms, ScramSHA256) || slices.Contains(listener.Mechanisms, ScramSHA512)
	}
	if !due || img.BrokerConfig(secretResource)[secretKey] != "" {
		return store, false
	}
	for _, broker := range img.Brokers {
		if len(img.Voters) > 0 && !img.PublishesSettings(broker.ID) {
			return store, false
		}
	}
	return command.AlterConfigs{
		Resource: command.ResourceBroker, Name: secretResource,
		Ops: []command.ConfigOp{{Name: secretKey, Value: new(rand.Text())}},
	}, true
}
