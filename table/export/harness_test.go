package export

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/parquet-go/parquet-go"
	"go.uber.org/goleak"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func rejected(t testing.TB, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
}

type partitionLog struct {
	start, end int64
	batches    []record.Batch
}

// world is a topic in memory, and a destination.
type world struct {
	t       *testing.T
	logs    []partitionLog
	request Request
	bucket  *objectstore.Memory
	written []string // partition/offset of each record
	reads   atomic.Int64
	onRead  func()
	schemas func(context.Context, Layout) (schema.Source, error)
}

func newWorld(t *testing.T, partitions int) *world {
	return &world{t: t, logs: make([]partitionLog, partitions), bucket: objectstore.NewMemory(),
		request: Request{To: "mem:", Topic: "events", TopicID: kafka.TopicID{7}, Jobs: 1, Layout: Layout{Compression: "none"}}}
}

func (w *world) Objects(context.Context, Range) ([]Range, error) { return nil, nil }

func (w *world) Read(_ context.Context, r Reading, visit func(record.Batch) error) error {
	if !r.Glance {
		w.reads.Add(1)
		if w.onRead != nil {
			w.onRead()
		}
	}
	log := w.logs[r.Partition]
	if r.From < log.start {
		return &GapError{Range: Range{Partition: r.Partition, From: r.From, To: log.start}}
	}
	for _, batch := range log.batches {
		if batch.NextOffset() > r.From && batch.BaseOffset() < r.To {
			if err := visit(batch); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *world) batch(partition int, options record.BuilderOptions, fill func(*record.Builder)) {
	log := &w.logs[partition]
	options.BaseOffset = log.end
	builder := record.NewBuilder(options)
	fill(builder)
	batch := builder.Build()
	log.batches, log.end = append(log.batches, batch), batch.NextOffset()
	var it record.Iterator
	for must(w.t, it.Reset(batch)); it.Next(); {
		w.written = append(w.written, fmt.Sprint(partition, "/", it.Offset()))
	}
}

// add appends a batch whose records belong to two days in turn.
func (w *world) add(partition int, values ...string) {
	w.batch(partition, record.PlainProducer(), func(b *record.Builder) {
		for i, value := range values {
			b.Append(int64(i%2)*millisPerDay, nil, []byte(value))
		}
	})
}

func objects(count int) []string { return slices.Repeat([]string{`{"n":1}`}, count) }

func (w *world) exporter(bucket objectstore.Bucket) *Export {
	fs := vfs.NewMem()
	must(w.t, fs.MkdirAll("scratch"))
	return &Export{Source: w, Schemas: w.schemas, Ledger: Ledger{Bucket: bucket}, FS: fs, Scratch: "scratch"}
}

func (w *world) wanted() Request {
	request := w.request
	request.Partitions = len(w.logs)
	for i, log := range w.logs {
		request.Wanted = append(request.Wanted, Wanted{
			Range: Range{Partition: int32(i), From: log.start, To: log.end}, LogStart: log.start, LogEnd: log.end,
		})
	}
	return request
}

// open returns the plan that is not committed, or begins the next.
func (w *world) open(e *Export) (*Plan, error) {
	last, err := e.Ledger.Newest(w.t.Context())
	if err != nil {
		return nil, err
	}
	if last != nil {
		if _, done, err := e.Ledger.Done(w.t.Context(), last); !done {
			return last, err
		}
	}
	plan, err := e.Plan(w.t.Context(), last, w.wanted())
	if err != nil || plan.Number == 0 {
		return plan, err
	}
	return plan, e.Ledger.Begin(w.t.Context(), plan, json.RawMessage(`{}`))
}

func (w *world) begin() (*Export, *Plan) {
	w.t.Helper()
	e := w.exporter(w.bucket)
	plan, err := w.open(e)
	must(w.t, err)
	return e, plan
}

// try is a process that exports until nothing is left.
func (w *world) try(bucket objectstore.Bucket) (all Totals, err error) {
	for e := w.exporter(bucket); ; {
		plan, err := w.open(e)
		if err != nil || plan.Number == 0 {
			return all, err
		}
		if _, err := e.Run(w.t.Context(), plan, plan.Ranges(), w.request.Jobs); err != nil {
			return all, err
		}
		totals, err := e.Ledger.Commit(w.t.Context(), plan)
		all.Add(totals)
		if err != nil {
			return all, err
		}
	}
}

func (w *world) export() Totals {
	w.t.Helper()
	totals, err := w.try(w.bucket)
	must(w.t, err)
	return totals
}

func (w *world) files(suffix string) map[string][]byte {
	files := map[string][]byte{}
	must(w.t, w.bucket.List(w.t.Context(), "", "", func(info objectstore.ObjectInfo) (err error) {
		if strings.HasSuffix(info.Key, suffix) {
			files[info.Key] = make([]byte, info.Size)
			_, err = w.bucket.Get(w.t.Context(), info.Key, 0, files[info.Key])
		}
		return err
	}))
	return files
}

func rowsOf[T any](t *testing.T, file []byte) []T {
	t.Helper()
	rows, err := parquet.Read[T](bytes.NewReader(file), int64(len(file)))
	must(t, err)
	return rows
}

// exported lists partition/offset of all rows and dead letters, and fails if one is there twice.
func (w *world) exported() (places []string) {
	w.t.Helper()
	type place struct {
		Partition      int32 `parquet:"partition"`
		Offset         int64 `parquet:"offset"`
		TypedPartition int32 `parquet:"kafka_partition"`
		TypedOffset    int64 `parquet:"kafka_offset"`
	}
	for _, file := range w.files(".parquet") {
		for _, p := range rowsOf[place](w.t, file) {
			places = append(places, fmt.Sprint(p.Partition+p.TypedPartition, "/", p.Offset+p.TypedOffset))
		}
	}
	for _, file := range w.files(".jsonl") {
		for line := range bytes.Lines(file) {
			var p place
			must(w.t, json.Unmarshal(line, &p))
			places = append(places, fmt.Sprint(p.Partition, "/", p.Offset))
		}
	}
	slices.Sort(places)
	if len(slices.Compact(slices.Clone(places))) != len(places) {
		w.t.Fatalf("an offset is there twice: %v", places)
	}
	return places
}

func (w *world) checkEachOnce() {
	w.t.Helper()
	if got, want := w.exported(), slices.Sorted(slices.Values(w.written)); !slices.Equal(got, want) {
		w.t.Fatalf("exported %v, want %v", got, want)
	}
}

func sized(partition int32, from, to, bytes int64) Range {
	return Range{Partition: partition, From: from, To: to, Bytes: bytes}
}
