//go:build integration

package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/source"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const (
	tableWaited     = "a table waited at hidden records"
	tableRolledBack = "a table was rolled back"
)

// lake is the Iceberg table or the plain export of a shared topic, in a bucket of its own.
type lake struct {
	plain  bool
	topic  *topic
	layout export.Layout
	bucket *objectstore.Memory

	rollbacks atomic.Int64

	mu     sync.Mutex        // guards the fields below
	erased map[rowPlace]bool // true if the row must be gone, false if its erasure has to be repeated
	gaps   []export.Range    // that any commit has reported, whatever its outcome
}

// tables has two rival processes export a topic, as two leaders of its first partition would. They are killed, and
// their requests to the table fail. Another engine rolls the table back and shortens its history.
func tables(a *actor) {
	l := &lake{bucket: objectstore.NewMemory(), layout: export.Layout{Compression: "none"}, erased: map[rowPlace]bool{}}
	if a.random.IntN(3) == 0 {
		l.layout.Mode, l.layout.Deletes = export.ModeUpsert, oneOf(a.random, export.DeletesPosition, export.DeletesRewrite)
	}
	a.onSetback = append(a.onSetback, l.setBack)
	a.on(preparing, func(a *actor) { l.topic = oneOf(a.random, a.sharedTopics()...) })
	for range 2 {
		a.work(func(a *actor) {
			client := a.client()
			defer client.Close()
			for ; !a.over(); time.Sleep(upTo(a.random, 8*time.Second)) {
				result, _ := l.export(a, client, true) // it is traced
				a.reach(tableWaited, len(result.Waiting))
				if a.random.IntN(6) == 0 {
					l.interfere(a)
				}
			}
		})
	}
	a.on(checking, l.check)
}

// setBack starts a new table if the topic has a new id. An export rejects that topic for the old one.
func (l *lake) setBack(to setback) {
	if slices.Contains(to.recreated, l.topic.name) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.bucket, l.gaps = objectstore.NewMemory(), nil
		clear(l.erased)
	}
}

func (l *lake) catalog(bucket objectstore.Bucket) iceberg.Catalog {
	return gapRecorder{iceberg.NewDirectory(iceberg.NewStorage("s3://lake/table", bucket)), l}
}

// partitions returns those that the table has. The order of upserts is exact only within one.
func (l *lake) partitions() []*partition {
	if l.layout.Upserts() {
		return l.topic.partitions[:1]
	}
	return l.topic.partitions
}

// export is one run of a new process.
func (l *lake) export(a *actor, client *kgo.Client, faulty bool) (export.Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	e, run, request := l.newProcess(a, client, faulty)
	defer run.Release()
	if faulty && !l.plain && a.random.IntN(8) == 0 {
		remainder := a.random.Int64N(20)
		_ = l.erase(ctx, a, e, request, func(place rowPlace) bool { // it is traced, and repeated at the end
			return !l.layout.Upserts() && place.offset%20 == remainder
		})
	}
	result, err := e.All(ctx, run, request)
	a.tracef("exported %d rows of %s; gaps %v, diverged %v, waiting %v: %v", result.Rows, l.topic.name, result.Gaps,
		result.Diverged, result.Waiting, err)
	return result, err
}

// newProcess returns what a run needs. The caller releases the tableRun.
func (l *lake) newProcess(a *actor, client *kgo.Client, faulty bool) (*export.Export, *tableRun, export.Request) {
	bucket := objectstoretest.NewFaulty(l.bucket, nil)
	if at := 1 + a.random.IntN(60); faulty && a.random.IntN(2) == 0 {
		fault := oneOf(a.random, objectstoretest.LoseAnswer(), objectstoretest.Refuse(), objectstoretest.Delay(12*time.Second))
		last := oneOf(a.random, at, 1<<30) // a killed process sends no further request
		bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Times(at, last, objectstoretest.Always()), Then: fault})
	}
	run := &tableRun{actor: a, lake: l}
	run.source.Brokers = &source.Brokers{Client: client, Topic: l.topic.name, TopicID: kafka.TopicID(l.topic.id)}
	run.source.Detour = func(reason error) { a.tracef("reading from the brokers: %v", reason) }
	files, ignoresClaim := vfs.NewMem(), !faulty || a.random.IntN(2) == 0
	a.must("create a scratch directory", files.MkdirAll("scratch"))
	e := &export.Export{
		Source: &run.source, Lineage: run.source.Brokers, Table: &export.Table{Catalog: l.catalog(bucket)}, FS: files,
		Scratch: "scratch", Runner: export.Runner{Host: a.path}, IsDead: func(export.Runner) bool { return ignoresClaim },
		Overlap: oneOf(a.random, 0, 4),
		Note:    a.tracef, Compaction: func(context.Context) (export.Compaction, error) { return export.Compaction{}, nil },
	}
	if l.plain {
		e.Table, e.Ledger = nil, export.Ledger{Bucket: bucket}
	}
	return e, run, export.Request{
		Topic: l.topic.name, TopicID: kafka.TopicID(l.topic.id), Partitions: len(l.partitions()), Layout: l.layout, Jobs: 1,
	}
}

// interfere commits as another engine would.
func (l *lake) interfere(a *actor) {
	catalog := l.catalog(l.bucket)
	table, err := catalog.Load(a.ended)
	if err != nil || table.Current() == nil || table.Parent(table.Current()) == nil {
		return
	}
	if a.random.IntN(2) == 0 {
		_, err = iceberg.EvolveSchema(a.ended, catalog, table.Schema().Fields,
			map[string]string{"history.expire.max-snapshot-age-ms": "5000"})
		a.tracef("shortened the table's history: %v", err)
		return
	}
	parent := &iceberg.Ref{SnapshotID: table.Parent(table.Current()).ID, Type: iceberg.Branch}
	_, err = catalog.Commit(a.ended, table, iceberg.Commit{
		Updates: []iceberg.TableUpdate{{Action: iceberg.SetRef, RefName: iceberg.Main, Ref: parent}},
	})
	a.tracef("rolled the table back: %v", err)
	if err == nil {
		l.rollbacks.Add(1)
		a.reach(tableRolledBack, 1)
	}
}

// gapRecorder keeps the gaps of snapshots, which may expire before the check.
type gapRecorder struct {
	iceberg.Catalog
	lake *lake
}

func (r gapRecorder) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	for _, update := range commit.Updates {
		if update.Snapshot == nil {
			continue
		}
		for item := range strings.SplitSeq(update.Snapshot.Summary["firn.gaps"], ",") {
			var gap export.Range
			if _, err := fmt.Sscanf(item, "%d:%d:%d", &gap.Partition, &gap.From, &gap.To); err == nil {
				r.lake.mu.Lock()
				r.lake.gaps = append(r.lake.gaps, gap)
				r.lake.mu.Unlock()
			}
		}
	}
	return r.Catalog.Commit(ctx, base, commit)
}

// tableRun implements export.Topic. It reads from the bucket in runs with bulk reads, which end all pins.
type tableRun struct {
	*actor
	lake   *lake
	source source.Topic
	pin    view.Pin
}

func (r *tableRun) Complete(ctx context.Context, _ *export.Plan, request *export.Request) error {
	name := r.lake.topic.name
	listed, err := records.ListBounds(ctx, r.source.Brokers.Client, records.OffsetRange{}, kgo.ReadCommitted(),
		[]string{name})
	if err != nil {
		return err
	}
	for _, p := range r.lake.partitions() {
		offsets, failure := listed.Of(ctx, name, p.number)
		err = errors.Join(err, failure)
		request.Wanted = append(request.Wanted, export.Wanted{
			Range: export.Range{Partition: p.number, To: offsets.End}, LogStart: offsets.LogStart, LogEnd: offsets.End,
		})
	}
	if err == nil && r.has("bulk-reads") && !r.since(healing) && r.call(oneOf(r.random, r.brokers()...), http.MethodPost,
		view.PathPins, fmt.Sprintf(`{"topic":%q}`, name), &r.pin) == nil {
		r.source.Use(r.bucket, snapshotOf(r.actor, r.pin))
	}
	return err
}

func (*tableRun) Resume(context.Context, *export.Plan) error { return nil }
func (*tableRun) Pin() json.RawMessage                       { return nil }

func (r *tableRun) Release() {
	r.source.Use(nil, nil)
	if r.pin.ID != "" {
		_ = r.call(oneOf(r.random, r.brokers()...), http.MethodDelete, view.PathPins+"/"+r.pin.ID, "", nil)
		r.pin = view.Pin{}
	}
}
