package export

import (
	"context"
	"errors"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/export"
)

// schemas opens the schema registry. If earlier runs used a registry URL, it does not fall back to the cluster's
// built-in registry, where the same ids identify different schemas.
func (s *session) schemas(ctx context.Context, layout export.Layout) (schema.Source, error) {
	switch {
	case s.flags.Registry.Named():
	case layout.NamedRegistry:
		return nil, errors.New("this export has used a registry's URL, and does not store it: add --registry URL")
	case s.flags.NoBroker:
		return nil, errors.New("--no-broker cannot find the cluster's schema registry: add --registry URL")
	}
	client, err := s.flags.Registry.Open(ctx, s.in.Client)
	if err != nil {
		return nil, err
	}
	return client.ForTopic(s.in.Topic), nil
}
