package export

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// tableWorld is a world whose destination is an Iceberg table without a catalog.
type tableWorld struct {
	*world
	epochs []epochStart // of all partitions' leaders; the starts are those of partition 0
	hidden []Range
	notes  []string
	wrap   func(iceberg.Catalog) iceberg.Catalog
	onKept func() error // runs before KeptStart

	plain      bool   // the destination is a ledger instead
	onComplete func() // runs before the end offsets are read
}

type epochStart struct {
	epoch int32
	start int64
}

func newTableWorld(t *testing.T, partitions int) *tableWorld { return asTable(newWorld(t, partitions)) }

func asTable(w *world) *tableWorld { return &tableWorld{world: w, epochs: []epochStart{{}}} }

// cluster is a tableWorld as one run sees it.
type cluster struct{ *tableWorld }

func (c cluster) Complete(_ context.Context, _ *Plan, request *Request) error {
	if c.onComplete != nil {
		c.onComplete()
	}
	request.Wanted = c.wanted().Wanted
	return nil
}
func (cluster) Resume(context.Context, *Plan) error { return nil }
func (cluster) Pin() json.RawMessage                { return json.RawMessage(`{}`) }
func (cluster) Release()                            {}

func (c cluster) LeaderEpochs(context.Context) (map[int32]int32, error) {
	return map[int32]int32{0: c.epochs[len(c.epochs)-1].epoch}, nil
}

func (cluster) LogEpochs(_ context.Context, leaders map[int32]int32) (map[int32]int32, error) {
	return leaders, nil
}

func (c cluster) EpochEnds(_ context.Context, wanted map[int32]int32) (map[int32]epochs.End, error) {
	epoch, asked := wanted[0]
	switch higher := slices.IndexFunc(c.epochs, func(e epochStart) bool { return e.epoch > epoch }); {
	case !asked || epoch > c.epochs[len(c.epochs)-1].epoch:
		return nil, nil
	case higher < 0:
		return map[int32]epochs.End{0: {Epoch: kafka.LeaderEpoch(epoch), EndOffset: c.logs[0].end}}, nil
	case higher == 0:
		return map[int32]epochs.End{0: {Epoch: kafka.LeaderEpoch(epoch), EndOffset: c.epochs[0].start}}, nil
	default:
		return map[int32]epochs.End{0: {Epoch: kafka.LeaderEpoch(c.epochs[higher-1].epoch), EndOffset: c.epochs[higher].start}}, nil
	}
}

func (c cluster) KeptStart(_ context.Context, partition int32) (start int64, err error) {
	if c.onKept != nil {
		err = c.onKept()
	}
	if at := slices.IndexFunc(c.hidden, func(r Range) bool { return r.Partition == partition }); at >= 0 {
		return c.hidden[at].From, err
	}
	return c.logs[partition].start, err
}

// elect gives partition 0 a leader whose log ends at an offset, which must be the end of a batch.
func (w *tableWorld) elect(epoch int32, end int64) {
	log := &w.logs[0]
	for len(log.batches) > 0 && log.batches[len(log.batches)-1].NextOffset() > end {
		log.batches = log.batches[:len(log.batches)-1]
	}
	log.end = end
	w.epochs = append(slices.DeleteFunc(w.epochs, func(e epochStart) bool { return e.start >= end }), epochStart{epoch, end})
}

func catalogOf(bucket objectstore.Bucket) iceberg.Catalog {
	return iceberg.NewDirectory(iceberg.NewStorage("s3://lake/t", bucket))
}

// process returns an export that shares nothing but the bucket with others.
func (w *tableWorld) process(bucket objectstore.Bucket) *Export {
	e := w.exporter(nil)
	e.Table, e.Lineage = &Table{Catalog: catalogOf(bucket)}, cluster{w}
	if w.wrap != nil {
		e.Table.Catalog = w.wrap(e.Table.Catalog)
	}
	if w.plain {
		e.Table, e.Ledger = nil, Ledger{Bucket: bucket}
	}
	e.IsDead = func(Runner) bool { return true }
	e.Note = func(format string, args ...any) { w.notes = append(w.notes, fmt.Sprintf(format, args...)) }
	return e
}

func (w *tableWorld) try(bucket objectstore.Bucket) (Result, error) {
	return w.process(bucket).All(w.t.Context(), cluster{w}, w.wanted())
}

func (w *tableWorld) export() Result {
	w.t.Helper()
	result, err := w.try(w.bucket)
	must(w.t, err)
	return result
}

// write returns an open plan whose files are written.
func (w *tableWorld) write() (*Export, *Plan) {
	w.t.Helper()
	e := w.process(w.bucket)
	plan, _, err := e.Open(w.t.Context(), cluster{w}, w.wanted())
	must(w.t, err)
	_, err = e.Run(w.t.Context(), plan, plan.Ranges(), 1)
	must(w.t, err)
	return e, plan
}

func (w *tableWorld) table() *iceberg.Table {
	w.t.Helper()
	table, err := catalogOf(w.bucket).Load(w.t.Context())
	must(w.t, err)
	return table
}

// alter commits as another engine would.
func (w *tableWorld) alter(updates ...iceberg.TableUpdate) {
	w.t.Helper()
	_, err := catalogOf(w.bucket).Commit(w.t.Context(), w.table(), iceberg.Commit{Updates: updates})
	must(w.t, err)
}

func (w *tableWorld) rollBack(to *iceberg.Snapshot) {
	w.alter(iceberg.TableUpdate{Action: iceberg.SetRef, RefName: iceberg.Main, Ref: &iceberg.Ref{SnapshotID: to.ID, Type: iceberg.Branch}})
}

func (w *tableWorld) expire(snapshots ...*iceberg.Snapshot) {
	for _, s := range snapshots {
		w.alter(iceberg.TableUpdate{Action: iceberg.RemoveSnapshots, SnapshotIDs: []int64{s.ID}})
	}
}

// commitAsOther adds a snapshot without a position.
func (w *tableWorld) commitAsOther() *iceberg.Snapshot {
	w.t.Helper()
	table, err := iceberg.Update(w.t.Context(), catalogOf(w.bucket), func(*iceberg.Table) (*iceberg.Change, error) {
		return &iceberg.Change{Rewrite: true}, nil
	})
	must(w.t, err)
	return table.Current()
}

// listed returns the data files of the main branch with their content.
func (w *tableWorld) listed() (files []iceberg.DataFile, content [][]byte) {
	w.t.Helper()
	table, err := catalogOf(w.bucket).Load(w.t.Context())
	if err == iceberg.ErrNoTable {
		return nil, nil
	}
	must(w.t, err)
	files, err = table.Files(w.t.Context(), table.Current())
	must(w.t, err)
	for _, file := range files {
		key, _ := table.Storage.Key(file.Path)
		data, err := table.Storage.Read(w.t.Context(), key)
		must(w.t, err)
		if int64(len(data)) != file.Size {
			w.t.Fatalf("%s has %d bytes, but is listed with %d", key, len(data), file.Size)
		}
		content = append(content, data)
	}
	return files, content
}

// rows returns partition/offset of each row in the table, sorted.
func (w *tableWorld) rows() (places []string) {
	w.t.Helper()
	files, content := w.listed()
	for i, data := range content {
		rows := rowsOf[struct {
			Partition      int32 `parquet:"partition"`
			Offset         int64 `parquet:"offset"`
			TypedPartition int32 `parquet:"kafka_partition"`
			TypedOffset    int64 `parquet:"kafka_offset"`
		}](w.t, data)
		if int64(len(rows)) != files[i].Rows {
			w.t.Fatalf("%s has %d rows, but is listed with %d", files[i].Path, len(rows), files[i].Rows)
		}
		for _, p := range rows {
			places = append(places, fmt.Sprint(p.Partition+p.TypedPartition, "/", p.Offset+p.TypedOffset))
		}
	}
	slices.Sort(places)
	return places
}

// checkEachOnce fails unless each record that was ever written is one row or one dead letter.
func (w *tableWorld) checkEachOnce() {
	w.t.Helper()
	got := w.rows()
	for _, file := range w.files(".jsonl") {
		for line := range bytes.Lines(file) {
			var letter struct{ Partition, Offset int64 }
			must(w.t, json.Unmarshal(line, &letter))
			got = append(got, fmt.Sprint(letter.Partition, "/", letter.Offset))
		}
	}
	if want := slices.Sorted(slices.Values(w.written)); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		w.t.Fatalf("the table has %v, want %v; notes %q", got, want, w.notes)
	}
}

func (w *tableWorld) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.files(""))), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

func (w *tableWorld) checkNoted(text string, want bool) {
	w.t.Helper()
	if strings.Contains(strings.Join(w.notes, "\n"), text) != want {
		w.t.Errorf("notes %q; want %q: %v", w.notes, text, want)
	}
}

// hooked is a catalog whose commits of snapshots go through a function.
type hooked struct {
	iceberg.Catalog
	around func(commit func() error) error
}

func (h hooked) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (table *iceberg.Table, err error) {
	if !slices.ContainsFunc(commit.Updates, func(u iceberg.TableUpdate) bool { return u.Action == iceberg.AddSnapshot }) {
		return h.Catalog.Commit(ctx, base, commit)
	}
	err = h.around(func() error {
		table, err = h.Catalog.Commit(ctx, base, commit)
		return err
	})
	return table, err
}

// onFirstCommit has the next commit of a snapshot go through a function.
func (w *tableWorld) onFirstCommit(around func(commit func() error) error) {
	w.wrap = func(catalog iceberg.Catalog) iceberg.Catalog {
		w.wrap = nil
		first := true
		return hooked{catalog, func(commit func() error) error {
			if !first {
				return commit()
			}
			first = false
			return around(commit)
		}}
	}
}
