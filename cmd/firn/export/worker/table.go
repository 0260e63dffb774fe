package worker

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/source"
)

// overlap is the worker's value of export.Export.Overlap: how many extra offset ranges are read concurrently to hide
// I/O latency. It is half of what `firn export` uses, because many tables may be written at once.
const overlap = 32

// table is the state of one table's export job that persists between export runs.
type table struct {
	*worker
	job tables.Job
	// tombstonesKeptSince is when the job started, if its Table.KeepsTombstones is set. Any change of that ends the job.
	tombstonesKeptSince time.Time

	to          string
	handle      *catalog.Handle // nil while the table is not open
	destination *export.Table
	watermarks  export.Watermarks
	erasing     erasing
}

func (t *table) open(ctx context.Context) (err error) {
	if t.handle != nil {
		return nil
	}
	config := t.job.Config
	if config.Warehouse != "" {
		//nolint:gosec // settings.IsTableName allows only letters, digits and _
		if t.to, err = url.JoinPath(config.Warehouse, strings.Split(t.job.Table.Table, ".")...); err != nil {
			return err
		}
	}
	options := catalog.Options{Catalog: config.Catalog, To: t.to}
	if config.Catalog != "" {
		options.Table = t.job.Table.Table
	}
	if err := t.FS.MkdirAll(config.Scratch); err != nil {
		return err
	}
	if t.handle, err = t.OpenTable(ctx, options); err != nil {
		return err
	}
	t.destination = &export.Table{
		Catalog: permitted{t.handle, t}, SelfMaintained: t.handle.SelfMaintained, ASCIINames: t.handle.ASCIINames,
	}
	return nil
}

func (t *table) close() {
	if t.handle != nil {
		_ = t.handle.Close() // commits are already durable, so the error does not matter
		t.handle, t.destination = nil, nil
	}
}

func (t *table) permit(ctx context.Context) error {
	_, err := tables.PermitCall.Call(ctx, t.node, t.job.ID)
	return err
}

// kept implements export.Export.Kept.
func (t *table) kept(ctx context.Context) (ranges []export.Range, _ error) {
	kept, err := tables.KeptCall.Call(ctx, t.node, t.job.ID)
	for partition, r := range kept {
		ranges = append(ranges, export.Range{Partition: partition, From: r.From, To: r.To})
	}
	return ranges, err
}

// erased implements export.Export.Erased.
func (t *table) erased(ctx context.Context, partition int32, from int64) (int64, error) {
	return tables.RemovedCall.Call(ctx, t.node, tables.RemovedFrom{Job: t.job.ID, Partition: partition, Offset: from})
}

func (t *table) note(ctx context.Context, warning bool, format string, args ...any) {
	note := tables.Note{Job: t.job.ID, Text: inSettings(fmt.Sprintf(format, args...)), Warning: warning}
	_, _ = tables.NoteCall.Call(ctx, t.node, note) // logging is best effort
}

// run exports the new records, and maintains the table.
func (t *table) run(ctx context.Context) (result export.Result, err error) {
	if err = t.permit(ctx); err == nil {
		err = t.open(ctx)
	}
	if err == nil {
		err = t.checkRegistry(ctx)
	}
	if err != nil {
		return result, err
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := newClient(ctx, t.node)
	if err != nil {
		return result, err
	}
	defer client.Close()
	spec, config := t.job.Table, t.job.Config
	found, err := records.FindTopics(ctx, kadm.NewClient(client), []string{spec.Topic})
	if err != nil {
		return result, err
	}
	brokers := &source.Brokers{Client: client, Topic: spec.Topic, TopicID: spec.TopicID}
	t.watermarks.List = brokers.HighWatermarks
	r := &run{table: t, ctx: ctx, running: &running}
	defer r.closeBucket()
	r.source.Brokers, r.source.Detour, r.source.BadObject = brokers, r.detour, r.reportObject
	r.export = export.Export{
		Source: &r.source, Table: t.destination, Lineage: brokers, Compaction: brokers.Compaction, Schemas: t.schemas,
		Runner: t.Runner, IsDead: t.IsDead, FS: scratchFS{t.FS, config.Scratch, config.LeaveBytes}, Scratch: config.Scratch,
		Note: func(format string, args ...any) { t.note(ctx, false, format, args...) }, Overlap: overlap,
		Warn: func(format string, args ...any) { t.note(ctx, true, format, args...) }, Kept: t.kept,
		Erased: t.erased, TombstonesKeptSince: t.tombstonesKeptSince, Watermarks: &t.watermarks,
	}
	request := export.Request{
		To: t.to, Topic: spec.Topic, TopicID: spec.TopicID, Partitions: len(found[spec.Topic].Partitions), Jobs: config.Jobs,
		Layout: export.Layout{NamedRegistry: config.NamedRegistry && spec.Schema == export.SchemaRegistry},
	}
	for name, value := range spec.Options() {
		if err := request.Layout.Set(name, value); err != nil {
			return result, err
		}
	}
	r.eraseIfDue(ctx, request)
	return r.export.All(ctx, r, request)
}

// checkRegistry returns an error if the table was written with the cluster's own schema registry, but the broker now
// has a registry URL. The same schema ids could identify different schemas there.
func (t *table) checkRegistry(ctx context.Context) error {
	if !t.job.Config.NamedRegistry || t.job.Table.Schema != export.SchemaRegistry {
		return nil
	}
	last, _, err := t.destination.Last(ctx)
	if last != nil && last.Layout.Schema == export.SchemaRegistry && !last.Layout.NamedRegistry {
		return errors.New("the table has used the cluster's own registry: remove firn.console.schema.registry.url, or " +
			"name a new table")
	}
	return err
}

// schemas returns the node's schema source. If the table has used a registry URL, it does not fall back to the
// cluster's built-in registry, where the same ids identify different schemas.
func (t *table) schemas(_ context.Context, layout export.Layout) (schema.Source, error) {
	if layout.NamedRegistry && !t.job.Config.NamedRegistry {
		return nil, errors.New("the table has used a registry's URL: set firn.console.schema.registry.url on every broker")
	}
	return tables.Schemas{Node: t.node, Table: t.job.Table}, nil
}
