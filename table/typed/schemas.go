package typed

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/schema"
)

// maxCachedBytes limits the schema cache, measured in bytes of schema text. It is enough for thousands of versions of a
// wide table. Each entry, even a failed lookup, counts entryBytes on top of its text.
const maxCachedBytes, entryBytes = 32 << 20, 512

// errEmpty is returned instead of schema.ErrNotFound if the registry has no schemas at all, as when its topic was
// deleted or is not copied yet. It fails the export, which would otherwise turn every record into a dead letter.
var errEmpty = fmt.Errorf("%w: it lists no schemas at all; check that the producers use this registry, that its topic "+
	"is complete, and that you may list its subjects", schema.ErrUnavailable)

// lister is a schema.Source that lists the ids of all its schemas, or fails if the list may be incomplete.
type lister interface {
	IDs(ctx context.Context) ([]schema.ID, error)
}

// Schemas is a cache of compiled registry schemas for one export plan. It also caches unknown ids, which is correct
// only for records that existed before the cache was created, so it must not be reused for a later plan. It is safe for
// concurrent use.
type Schemas struct {
	source schema.Source

	turn           chan struct{} // a lock for the fields below; held during requests to avoid duplicates
	cached         map[schema.ID]lookUp
	bytes          int
	missed, served bool               // whether any lookup has found no schema, and whether any has found one
	listed         map[schema.ID]bool // all ids in the registry; nil unless list has succeeded
	listsGUIDs     bool
}

type lookUp struct {
	schema *compiled
	err    error
}

// NewSchemas returns an empty cache.
func NewSchemas(source schema.Source) *Schemas {
	return &Schemas{source: source, turn: make(chan struct{}, 1), cached: map[schema.ID]lookUp{}}
}

// EndsRun reports whether an error from Decode must abort the export run instead of making the record a dead letter:
// the registry is unavailable, or the context is done.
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
	stored, err := s.fetch(ctx, id)
	found.err = err
	if err == nil {
		found.schema, found.err = compile(ctx, s.source, stored)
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

// fetch reads a schema from the registry. Any error is either schema.ErrNotFound or one for which EndsRun is true.
func (s *Schemas) fetch(ctx context.Context, id schema.ID) (stored schema.Stored, err error) {
	if len(s.listed) > 0 && (id.Number != 0 || s.listsGUIDs) && !s.listed[schema.ID{Number: id.Number, GUID: id.GUID}] {
		return stored, schema.ErrNotFound
	}
	switch stored, err = s.source.Schema(ctx, id); {
	case err == nil:
		s.served = true
		return stored, nil
	case EndsRun(err):
		return stored, err
	case !errors.Is(err, schema.ErrNotFound):
		return stored, fmt.Errorf("%w: %w", schema.ErrUnavailable, err)
	case !s.missed:
		s.missed = true
		s.list(ctx)
	}
	if s.listed != nil && len(s.listed) == 0 && !s.served {
		return stored, errEmpty
	}
	return stored, schema.ErrNotFound
}

// list loads all of the registry's schema ids into s.listed, if the source supports that. Binary data that starts with
// a zero byte can look like millions of different ids, each of which would otherwise cost a request.
func (s *Schemas) list(ctx context.Context) {
	source, lists := s.source.(lister)
	if !lists {
		return
	}
	ids, err := source.IDs(ctx)
	if err != nil {
		return
	}
	s.listed = map[schema.ID]bool{}
	for _, id := range ids {
		s.listed[id], s.listsGUIDs = true, s.listsGUIDs || id.Number == 0
	}
}
