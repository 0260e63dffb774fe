package typed

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/schema"
)

const (
	// maxCachedBytes of schema text are kept compiled: thousands of versions of a wide table. A failure counts as
	// entryBytes.
	maxCachedBytes, entryBytes = 32 << 20, 512
	// maxMisses unknown ids are looked up one by one. Then a list of all ids answers for the rest: binary data that starts
	// with a zero can look like millions of ids.
	maxMisses = 100
)

// lister is a schema.Source that can list the ids of all its schemas.
type lister interface {
	IDs(ctx context.Context) ([]schema.ID, error)
}

// Schemas caches the schemas for one plan, whose records all exist before it is created. It also remembers unknown ids,
// so it must not outlive that plan. It is safe for concurrent use.
type Schemas struct {
	source schema.Source

	turn         chan struct{} // guards the fields below, also during a request, so that many jobs cause one
	cached       map[schema.ID]lookUp
	bytes        int
	misses       int
	listed       map[schema.ID]bool
	listsNumbers bool
	listsGUIDs   bool
}

type lookUp struct {
	schema *compiled
	err    error
}

// NewSchemas returns an empty cache.
func NewSchemas(source schema.Source) *Schemas {
	return &Schemas{source: source, turn: make(chan struct{}, 1), cached: map[schema.ID]lookUp{}}
}

// EndsRun reports whether an error of Decode is a failure of the registry, and so no reason for a dead letter.
func EndsRun(err error) bool {
	return errors.Is(err, schema.ErrUnavailable) || errors.Is(err, context.Canceled) ||
		errors.Is(err, context.DeadlineExceeded)
}

func (s *Schemas) get(ctx context.Context, id schema.ID) (*compiled, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	found, known := s.cached[id]
	if known {
		return found.schema, found.err
	}
	if (id.Number != 0 && s.listsNumbers || id.Number == 0 && s.listsGUIDs) && !s.listed[id] {
		return nil, schema.ErrNotFound
	}
	stored, err := s.source.Schema(ctx, id)
	if found.err = err; err == nil {
		found.schema, found.err = compile(ctx, s.source, stored)
	} else if errors.Is(err, schema.ErrNotFound) {
		found.err = schema.ErrNotFound
		s.countMiss(ctx)
	}
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case EndsRun(found.err):
		return nil, fmt.Errorf("read it from the registry: %w", found.err)
	}
	if s.bytes += entryBytes + len(stored.Text); s.bytes > maxCachedBytes {
		s.cached, s.bytes = map[schema.ID]lookUp{}, 0
	}
	s.cached[id] = found
	return found.schema, found.err
}

// countMiss lists all ids when that is due. If the registry cannot, each id still takes one request.
func (s *Schemas) countMiss(ctx context.Context) {
	source, lists := s.source.(lister)
	if s.misses++; s.misses != maxMisses || !lists {
		return
	}
	ids, err := source.IDs(ctx)
	if err != nil {
		return
	}
	s.listed, s.listsNumbers = map[schema.ID]bool{}, true
	for _, id := range ids {
		s.listed[id], s.listsGUIDs = true, s.listsGUIDs || id.Number == 0
	}
	for id, found := range s.cached {
		if found.err == nil && !s.listed[id] { // the registry lists fewer schemas than it serves
			s.listsNumbers, s.listsGUIDs = s.listsNumbers && id.Number == 0, false
		}
	}
}
