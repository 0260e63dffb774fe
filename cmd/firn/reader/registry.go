package reader

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/schema"
)

// Decoder returns a where.Options.Decode for concurrent use. It calls open at the first record that needs a schema
// registry. If that returns cli.ErrNoRegistry, the record is undecodable. Any other failure stops the command.
func Decoder(ctx context.Context, open func() (*schema.Client, error),
) func(topic string, frame schema.Frame) (schema.Decoded, error) {
	open = sync.OnceValues(open)
	var registries sync.Map // by topic, because an attached topic uses its source's schema ids
	return func(topic string, frame schema.Frame) (schema.Decoded, error) {
		found, known := registries.Load(topic)
		if !known {
			client, err := open()
			if errors.Is(err, cli.ErrNoRegistry) {
				return schema.Decoded{}, errNoRegistry
			}
			if err != nil {
				return schema.Decoded{}, fmt.Errorf("%w: %w", schema.ErrUnavailable, err)
			}
			found, _ = registries.LoadOrStore(topic, schema.New(client.ForTopic(topic)))
		}
		return found.(*schema.Registry).Decode(ctx, frame)
	}
}

var errNoRegistry = errors.New("it appears to have a schema id, but no schema registry is known: use --registry URL")
