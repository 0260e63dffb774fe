package worker

import (
	"context"
	"errors"
	"net/url"

	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/iceberg"
)

// permitted wraps a table's catalog. It has the node check and record the table's location before anything is written
// there. It also asks for permission before each commit, because a restored cluster may supersede this one in a run.
type permitted struct {
	*catalog.Handle
	table *table
}

// Load implements iceberg.Catalog.
func (p permitted) Load(ctx context.Context) (*iceberg.Table, error) {
	loaded, err := p.Handle.Load(ctx)
	if err != nil && !errors.Is(err, iceberg.ErrNoTable) {
		return nil, err
	}
	if err := p.locate(ctx, loaded, loaded != nil && export.HasTopic(loaded, p.table.job.Table.TopicID)); err != nil {
		return nil, err
	}
	return loaded, err
}

// Create implements iceberg.Catalog.
func (p permitted) Create(ctx context.Context, definition iceberg.Definition) (*iceberg.Table, error) {
	created, err := p.Handle.Create(ctx, definition)
	if err != nil {
		return nil, err
	}
	if err := p.locate(ctx, created, true); err != nil {
		return nil, err
	}
	return created, nil
}

// Commit implements iceberg.Catalog.
func (p permitted) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	if err := p.table.permit(ctx); err != nil {
		return nil, err
	}
	if err := p.locate(ctx, base, true); err != nil {
		return nil, err
	}
	return p.Handle.Commit(ctx, base, commit)
}

// locate makes a tables.LocateCall. found is nil if the table does not exist. The URLs have no credentials, because
// opening the table would have rejected them.
func (p permitted) locate(ctx context.Context, found *iceberg.Table, writes bool) error {
	job := &p.table.job
	located := tables.Located{Job: job.ID, Writes: writes}
	if found != nil {
		located.Found.Location, located.Found.UUID = withoutPassword(found.Location), found.UUID
		located.Found.ReusesOffsets = export.ReusesOffsets(found)
	}
	located.Found.Catalog = p.URI
	if p.URI == "" {
		located.Found.Warehouse = job.Config.Warehouse
	} else if p.Warehouse != "" {
		located.Found.Catalog += "?warehouse=" + withoutPassword(p.Warehouse)
	}
	_, err := tables.LocateCall.Call(ctx, p.table.node, located)
	return err
}

// withoutPassword redacts a value that only the catalog interprets, in case it is a URL with a password.
func withoutPassword(text string) string {
	if parsed, err := url.Parse(text); err == nil && parsed.User != nil {
		return parsed.Redacted()
	}
	return text
}
