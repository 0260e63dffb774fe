package indexer

import (
	"context"

	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/system/watchdog"
)

// maxUnknownIDs limits the lookups of one build that fail. Binary values can look like a million different ids.
const maxUnknownIDs = 100

// schemas implements index.Schemas for one build, or for one check of a partition's indexes. It is not safe for
// concurrent use.
type schemas struct {
	registry *schema.Registry
	ctx      context.Context //nolint:containedctx // of the build
	writers  map[schema.ID]writer
	unknown  int
}

type writer struct {
	name string
	err  error
}

func (x *Indexer) schemasOf(ctx context.Context, p *partition) *schemas {
	return &schemas{
		registry: schema.New(x.options.Schemas(p.name.Topic)), ctx: schema.WithBudget(ctx, oneValue{}),
		writers: map[schema.ID]writer{},
	}
}

// Decode implements index.Schemas.
func (s *schemas) Decode(frame schema.Frame) (schema.Decoded, error) {
	return s.registry.Decode(s.ctx, frame)
}

// Writer implements index.Schemas.
func (s *schemas) Writer(id schema.ID) (string, error) {
	w, known := s.writers[id]
	if !known && s.unknown == maxUnknownIDs {
		return id.String() + "/", schema.ErrNotFound
	}
	if !known {
		if w.name, w.err = s.registry.Writer(s.ctx, id); w.err != nil {
			s.unknown++
		}
		watchdog.Progress(s.ctx)
		s.writers[id] = w
	}
	return w.name, w.err
}

// outdate reports whether the registry now has a schema for one of an index's ids that the index was not built with.
func (s *schemas) outdate(writers []string) bool {
	for _, recorded := range writers {
		if id, err := schema.WriterID(recorded); err == nil {
			name, err := s.Writer(id)
			if err == nil && name != recorded {
				return true
			}
			if term.Inconclusive(err) {
				s.unknown = maxUnknownIDs // do not wait for the registry again
			}
		}
	}
	return false
}

// oneValue is a schema.Budget that grants everything. The task decodes one value at a time, and with any Budget, a
// Registry limits the memory of that value and of its cache.
type oneValue struct{}

func (oneValue) Reserve(context.Context, int64) (func(), error) { return func() {}, nil }
func (oneValue) Keep(context.Context, int64) error              { return nil }
