package tables

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/schema"
)

// lookUp is a call for one method of the node's schema.Source.
type lookUp[T any] = duplex.Method[schemaQuery, schemaResult[T]]

const (
	schemaCall   lookUp[schema.Stored] = 6
	subjectsCall lookUp[[]string]      = 7
	versionsCall lookUp[[]int]         = 8
	versionCall  lookUp[schema.Stored] = 9
	idsCall      lookUp[[]schema.ID]   = 10
)

type schemaQuery struct {
	ID      schema.ID
	Subject string
	Version int
}

type schemaResult[T any] struct {
	Value T
	Err   *schemaError
}

// schemaError keeps the class of an error, which decides between a dead letter and a failed run.
type schemaError struct {
	Text                             string
	NotFound, Unavailable, Forbidden bool
}

func (e *schemaError) Error() string { return e.Text }

func (e *schemaError) Is(target error) bool {
	return e.NotFound && target == schema.ErrNotFound || e.Unavailable && target == schema.ErrUnavailable ||
		e.Forbidden && target == schema.ErrForbidden
}

func serveSchemas(conn *duplex.Conn, source schema.Source) {
	serveLookUp(conn, schemaCall, func(ctx context.Context, q schemaQuery) (schema.Stored, error) {
		return source.Schema(ctx, q.ID)
	})
	serveLookUp(conn, subjectsCall, func(ctx context.Context, q schemaQuery) ([]string, error) {
		return source.Subjects(ctx, q.ID)
	})
	serveLookUp(conn, versionsCall, func(ctx context.Context, q schemaQuery) ([]int, error) {
		return source.Versions(ctx, q.Subject)
	})
	serveLookUp(conn, versionCall, func(ctx context.Context, q schemaQuery) (schema.Stored, error) {
		return source.Version(ctx, q.Subject, q.Version)
	})
	serveLookUp(conn, idsCall, func(ctx context.Context, _ schemaQuery) ([]schema.ID, error) {
		if lister, lists := source.(interface {
			IDs(context.Context) ([]schema.ID, error)
		}); lists {
			return lister.IDs(ctx)
		}
		return nil, errors.ErrUnsupported
	})
}

func serveLookUp[T any](conn *duplex.Conn, call lookUp[T], find func(context.Context, schemaQuery) (T, error)) {
	call.Serve(conn, func(ctx context.Context, q schemaQuery) (result schemaResult[T], err error) {
		ctx, cancel := context.WithTimeout(ctx, schemaTimeout)
		defer cancel()
		if result.Value, err = find(ctx, q); err != nil {
			result.Err = &schemaError{
				Text: err.Error(), NotFound: errors.Is(err, schema.ErrNotFound),
				Unavailable: errors.Is(err, schema.ErrUnavailable), Forbidden: errors.Is(err, schema.ErrForbidden),
			}
		}
		return result, ctx.Err()
	})
}

func callLookUp[T any](ctx context.Context, node *duplex.Conn, call lookUp[T], q schemaQuery) (T, error) {
	result, err := call.Call(ctx, node, q)
	if err != nil {
		err = fmt.Errorf("%w: %w", schema.ErrUnavailable, err)
	} else if result.Err != nil {
		err = result.Err
	}
	return result.Value, err
}

// Schemas is the node's schema.Source as the export process sees it.
type Schemas struct{ Node *duplex.Conn }

// Schema implements schema.Source.
func (s Schemas) Schema(ctx context.Context, id schema.ID) (schema.Stored, error) {
	return callLookUp(ctx, s.Node, schemaCall, schemaQuery{ID: id})
}

// Subjects implements schema.Source.
func (s Schemas) Subjects(ctx context.Context, id schema.ID) ([]string, error) {
	return callLookUp(ctx, s.Node, subjectsCall, schemaQuery{ID: id})
}

// Versions implements schema.Source.
func (s Schemas) Versions(ctx context.Context, subject string) ([]int, error) {
	return callLookUp(ctx, s.Node, versionsCall, schemaQuery{Subject: subject})
}

// Version implements schema.Source.
func (s Schemas) Version(ctx context.Context, subject string, version int) (schema.Stored, error) {
	return callLookUp(ctx, s.Node, versionCall, schemaQuery{Subject: subject, Version: version})
}

// IDs lists all schemas, if the node's source can.
func (s Schemas) IDs(ctx context.Context) ([]schema.ID, error) {
	return callLookUp(ctx, s.Node, idsCall, schemaQuery{})
}
