//go:build integration

package readreplica

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/source"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// exportedOrders implements export.Topic for the topic "orders" of a host.
type exportedOrders struct{ *host }

func (o exportedOrders) Complete(_ context.Context, _ *export.Plan, request *export.Request) error {
	starts, err := o.Admin().ListStartOffsets(o.Ctx(), "orders")
	start := starts["orders"][0].Offset
	end := o.Fetch("orders", start, 0).HighWatermark
	request.Wanted = []export.Wanted{{Range: export.Range{From: start, To: end}, LogStart: start, LogEnd: end}}
	return err
}
func (exportedOrders) Resume(context.Context, *export.Plan) error { return nil }
func (exportedOrders) Pin() json.RawMessage                       { return nil }
func (exportedOrders) Release()                                   {}

func (h *host) export(lake objectstore.Bucket) (export.Result, error) {
	topic, _ := h.Image().TopicInfo("orders")
	brokers := &source.Brokers{Client: h.Client(), Topic: "orders", TopicID: topic.ID}
	e := &export.Export{
		Source: &source.Topic{Brokers: brokers}, Lineage: brokers, FS: vfs.NewMem(), Scratch: "scratch",
		Table:  &export.Table{Catalog: iceberg.NewDirectory(iceberg.NewStorage("s3://lake/t", lake))},
		IsDead: func(export.Runner) bool { return true },
	}
	h.Must(e.FS.MkdirAll(e.Scratch))
	return e.All(context.Background(), exportedOrders{h}, export.Request{
		To: "s3://lake/t", Topic: "orders", TopicID: topic.ID, Partitions: 1, Jobs: 1,
		Layout: export.Layout{Compression: "none"},
	})
}

func (h *host) expectExport(lake objectstore.Bucket, rows int, diverged ...export.Range) {
	h.Helper()
	result, err := h.export(lake)
	h.Must(err)
	h.Equal("rows", result.Rows, rows)
	h.Equal("diverged", result.Diverged, diverged)
}

// Table of a read replica and restore of the source: it keeps the rows of lost records, adds those that reuse their
// offsets, and reports the range. A run fails while the replica cannot read the source's leader epochs.
func TestATableGetsTheRecordsThatReuseOffsetsAtTheSource(t *testing.T) {
	runWithBothRestores(t, func(w *world, options firn.RestoreOptions) {
		w.orders("a")
		topic, _ := w.source.Image().TopicInfo("orders")
		lake := objectstore.NewMemory()
		w.source.Bucket.SetRules(rejectCheckpoints()...)
		w.upload("b c")
		w.source.Stop()
		r := w.replica()
		r.expectExport(lake, 3)

		w.keepFirstSegment(topic.ID)
		w.restoreSource(options)
		w.seen.SetRules(reject("/seg/")) // the replica gets the new manifest, but not its leader epochs
		w.upload("x y z")
		if result, err := r.export(lake); err == nil {
			t.Errorf("a run without the source's leader epochs has added %d rows", result.Rows)
		}
		w.seen.SetRules()
		w.Eventually("epochs", func() any { return len(r.partition().SourceEpochs) }, 2)
		r.expectExport(lake, 3, export.Range{From: 1, To: 3})
		r.expectExport(lake, 0)
	})
}

func TestATableRepeatsNothingAtAReplicaThatIsBehindOrHasHadElections(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		lake, ahead, behind := objectstore.NewMemory(), w.replica(), w.replica()
		stale := objectstoretest.NewFaulty(w.seen, nil)
		behind.Equip = func(d *firn.Dependencies) { d.Sources = func(string) objectstore.Bucket { return stale } }
		behind.NewEpoch()
		ahead.NewEpoch()
		ahead.NewEpoch()
		stale.SetRules(reject("/meta/"))
		w.upload("b c")
		ahead.expectExport(lake, 3)
		w.Equal("records at the replica that is behind", behind.Read("orders"), "0:a")
		behind.expectExport(lake, 0)

		stale.SetRules()
		w.source.NewEpoch()
		w.upload("d")
		w.Eventually("end", func() any { return behind.partition().Tier.End }, 4)
		behind.expectExport(lake, 1)
		ahead.expectExport(lake, 0)
	})
}

func TestATableContinuesAfterTheSourceHasDeletedAllItsRecords(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		lake, r := objectstore.NewMemory(), w.replica()
		r.expectExport(lake, 1)
		w.source.NewEpoch()
		w.upload("b")
		r.expectExport(lake, 1)
		_, err := w.source.Admin().DeleteRecords(w.Ctx(), testbed.At("orders", 0, 2))
		w.Must(err)
		settle()
		r.expectExport(lake, 0)
		w.upload("c")
		r.expectExport(lake, 1)
	})
}
