package tables

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/schema"
)

// brokenRegistry lacks schema 0, is down for 1, and hangs for 2.
type brokenRegistry struct{ schema.Source }

func (brokenRegistry) Schema(ctx context.Context, id schema.ID) (schema.Stored, error) {
	if id.Number == 2 {
		<-ctx.Done()
	}
	return schema.Stored{}, []error{schema.ErrNotFound, schema.ErrUnavailable, ctx.Err()}[id.Number]
}

// Any error but ErrUnavailable turns records into dead letters.
func TestOnlyAMissingSchemaIsNotFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		left, right := net.Pipe()
		node, worker := duplex.New(left), duplex.New(right)
		serveSchemas(node, func(Table) schema.Source { return brokenRegistry{} })
		go node.Run(t.Context())
		go worker.Run(t.Context())
		for id := range int32(4) {
			if id == 3 {
				left.Close()
			}
			_, err := Schemas{Node: worker}.Schema(t.Context(), schema.ID{Number: id})
			if errors.Is(err, schema.ErrNotFound) != (id == 0) || errors.Is(err, schema.ErrUnavailable) != (id > 0) {
				t.Errorf("schema %d: %v", id, err)
			}
		}
	})
}
