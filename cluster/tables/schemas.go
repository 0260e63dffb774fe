package tables

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/schema"
)

// lookUp is an RPC through which the export process calls one method of the node's schema.Source.
type lookUp[T any] = duplex.Method[schemaQuery, schemaResult[T]]

const (
	schemaCall   lookUp[schema.Stored] = 6
	subjectsCall lookUp[[]string]      = 7
	versionsCall lookUp[[]int]         = 8
	versionCall  lookUp[schema.Stored] = 9
	idsCall      lookUp[[]schema.ID]   = 10
)

type schemaQuery struct {
	Table   Table
	ID      schema.ID
	Subject string
	Version int
}

type schemaResult[T any] struct {
	Value T
	Err   *schemaError
}

// schemaError carries a schema lookup error to the export process. It preserves the kind of error, which determines
// whether the record becomes a dead letter or the export run fails.
type schemaError struct {
	Text                             string
	NotFound, Unavailable, Forbidden bool
}

func (e *schemaError) Error() string { return e.Text }

func (e *schemaError) Is(target error) bool {
	return e.NotFound && target == schema.ErrNotFound || e.Unavailable && target == schema.ErrUnavailable ||
		e.Forbidden && target == schema.ErrForbidden
}

// schemasOf returns the schemas for the topic of a table.
type schemasOf func(Table) schema.Source

func serveSchemas(conn *duplex.Conn, of schemasOf) {
	serveLookUp(conn, of, schemaCall, func(ctx context.Context, s schema.Source, q schemaQuery) (schema.Stored, error) {
		return s.Schema(ctx, q.ID)
	})
	serveLookUp(conn, of, subjectsCall, func(ctx context.Context, s schema.Source, q schemaQuery) ([]string, error) {
		return s.Subjects(ctx, q.ID)
	})
	serveLookUp(conn, of, versionsCall, func(ctx context.Context, s schema.Source, q schemaQuery) ([]int, error) {
		return s.Versions(ctx, q.Subject)
	})
	serveLookUp(conn, of, versionCall, func(ctx context.Context, s schema.Source, q schemaQuery) (schema.Stored, error) {
		return s.Version(ctx, q.Subject, q.Version)
	})
	serveLookUp(conn, of, idsCall, func(ctx context.Context, s schema.Source, _ schemaQuery) ([]schema.ID, error) {
		if lister, lists := s.(interface {
			IDs(context.Context) ([]schema.ID, error)
		}); lists {
			return lister.IDs(ctx)
		}
		return nil, errors.ErrUnsupported
	})
}

func serveLookUp[T any](conn *duplex.Conn, of schemasOf, call lookUp[T],
	find func(context.Context, schema.Source, schemaQuery) (T, error),
) {
	call.Serve(conn, func(ctx context.Context, q schemaQuery) (result schemaResult[T], err error) {
		ctx, cancel := context.WithTimeout(ctx, schemaTimeout)
		defer cancel()
		if result.Value, err = find(ctx, of(q.Table), q); err != nil {
			result.Err = &schemaError{
				Text: err.Error(), NotFound: errors.Is(err, schema.ErrNotFound),
				Unavailable: errors.Is(err, schema.ErrUnavailable), Forbidden: errors.Is(err, schema.ErrForbidden),
			}
		}
		return result, ctx.Err()
	})
}

func callLookUp[T any](ctx context.Context, s Schemas, call lookUp[T], q schemaQuery) (T, error) {
	q.Table = s.Table
	result, err := call.Call(ctx, s.Node, q)
	if err != nil {
		err = fmt.Errorf("%w: %w", schema.ErrUnavailable, err)
	} else if result.Err != nil {
		err = result.Err
	}
	return result.Value, err
}

// Schemas is the node's schema.Source as the export process sees it.
type Schemas struct {
	Node  *duplex.Conn
	Table Table
}

// Schema implements schema.Source.
func (s Schemas) Schema(ctx context.Context, id schema.ID) (schema.Stored, error) {
	return callLookUp(ctx, s, schemaCall, schemaQuery{ID: id})
}

// Subjects implements schema.Source.
func (s Schemas) Subjects(ctx context.Context, id schema.ID) ([]string, error) {
	return callLookUp(ctx, s, subjectsCall, schemaQuery{ID: id})
}

// Versions implements schema.Source.
func (s Schemas) Versions(ctx context.Context, subject string) ([]int, error) {
	return callLookUp(ctx, s, versionsCall, schemaQuery{Subject: subject})
}

// Version implements schema.Source.
func (s Schemas) Version(ctx context.Context, subject string, version int) (schema.Stored, error) {
	return callLookUp(ctx, s, versionCall, schemaQuery{Subject: subject, Version: version})
}

// IDs lists the ids of all schemas. It fails if the node's schema.Source does not support listing.
func (s Schemas) IDs(ctx context.Context) ([]schema.ID, error) {
	return callLookUp(ctx, s, idsCall, schemaQuery{})
}
