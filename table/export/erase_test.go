package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/avro/ocf"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/typed/typedtest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// secret sorts last, so it is the upper bound of its files.
const secret = "zSECRET"

// newSecretWorld has the secret in rows, a replaced row, a dead letter, and a record that is not exported yet.
func newSecretWorld(t *testing.T, mode string) *keyedWorld {
	w := newKeyedWorld(t, 2)
	w.bucket, w.request.Layout.Mode, w.request.Layout.Bytes = objectstore.NewVersionedMemory(), mode, "string"
	for round := range 3 {
		for i := range 6 {
			w.put(0, fmt.Sprint("k", round, i), "v")
		}
		w.put(1, fmt.Sprint("other", round), "v")
		w.put(0, secret, secret)
		w.put(0, secret, "\xff")
		if round == 0 {
			w.put(0, "dead", "\xff")
			delete(w.model, "dead")
		}
		if round < 2 {
			w.export()
		}
	}
	return w
}

// order removes the secret from the topic.
func (w *keyedWorld) order() Erasure {
	erasure := Erasure{ID: "one", OrderedMs: w.clock + 1, Selects: func(_ int32, _ int64, key []byte) bool { return string(key) == secret }}
	for i := range w.logs {
		log := &w.logs[i]
		log.batches = slices.DeleteFunc(slices.Clone(log.batches), func(b record.Batch) bool { return bytes.Contains(b, []byte(secret)) })
		erasure.Ends = append(erasure.Ends, log.end)
	}
	erasure.Epochs = map[int32]int32{0: w.epochs[len(w.epochs)-1].epoch}
	delete(w.model, secret)
	return erasure
}

func (w *keyedWorld) erase(bucket objectstore.Bucket, erasure Erasure) (int64, error) {
	return w.process(bucket).Erase(w.t.Context(), w.wanted(), erasure)
}

// traces returns the keys of the objects and versions that have the secret.
func (w *keyedWorld) traces() (keys []string) {
	for key, data := range w.bucket.AllVersions() {
		if strings.HasSuffix(key, ".avro") {
			r, err := ocf.NewReader(bytes.NewReader(data))
			for data = nil; err == nil; {
				var entry any
				err = r.Decode(&entry)
				data = fmt.Appendf(data, "%s", entry)
			}
			if !errors.Is(err, io.EOF) {
				w.t.Fatal(err)
			}
		}
		if bytes.Contains(data, []byte(secret)) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (w *keyedWorld) checkErased() {
	w.t.Helper()
	w.export()
	w.checkState()
	if traces, dead := w.traces(), fmt.Sprintf("%s", w.files(".jsonl")); len(traces) > 0 || strings.Count(dead, `"key":"dead"`) != 1 {
		w.t.Fatalf("the secret is in %q; dead letters: %s", traces, dead)
	}
}

func TestAnExportThatHasReadErasedRecordsCannotCommitThem(t *testing.T) {
	for _, mode := range []string{ModeAppend, ModeUpsert} {
		synctest.Test(t, func(t *testing.T) {
			w := newSecretWorld(t, mode)
			w.onFirstCommit(func(commit func() error) error {
				_, err := w.erase(w.bucket, w.order())
				must(t, err)
				return commit()
			})
			w.checkErased()
		})
	}
}

// Erasure of a table and restore, unclean election: rows of records that the log has lost are removed if their
// timestamps precede the order. Rows with later timestamps that reuse their offsets after the order stay.
func TestErasureKeepsLaterRecordsButNotThoseThatTheLogHasLost(t *testing.T) {
	w := newSecretWorld(t, ModeAppend)
	w.export()
	w.elect(1, 1)
	erasure := w.order()
	w.put(0, secret, "later")
	w.export()
	if rows, err := w.erase(w.bucket, erasure); rows != 6 || err != nil {
		t.Fatalf("erased %d rows: %v", rows, err)
	}
	w.checkState()
}

func TestErasureNamesWhatKeepsOldRows(t *testing.T) {
	w := newSecretWorld(t, ModeAppend)
	erasure, before := w.order(), w.bucket
	for want, block := range map[string]func(){
		"Object Lock": func() { w.bucket.SetLocked(true) },
		"gc.enabled": func() {
			w.alter(iceberg.TableUpdate{Action: iceberg.SetProperties, Properties: map[string]string{"gc.enabled": "false"}})
		},
		`tag "audit"`: func() {
			w.alter(iceberg.TableUpdate{Action: iceberg.SetRef, RefName: "audit", Ref: &iceberg.Ref{SnapshotID: w.table().Current().ID, Type: iceberg.Tag}})
		},
	} {
		w.bucket = before.Clone()
		block()
		for range 2 {
			_, err := w.erase(w.bucket, erasure)
			rejected(t, err, want)
		}
	}
}

func TestTableKeysAreTheDecodedKeys(t *testing.T) {
	registry := new(typedtest.Registry)
	framed := registry.Avro("t-key", typedtest.Record(`{"name":"id","type":"int"}`))(fields{"id": 7})
	for _, test := range []struct{ schema, key, want string }{
		{SchemaRegistry, framed, `[{"id":7}] 0`},
		{SchemaRegistry, framed[5:], "[\xff1\xff" + `{"id":7}] 1`}, // with the id in a header
		{SchemaRegistry, "plain text", `[] 1`},
		{SchemaRegistry, typedtest.Prefix(9) + framed[5:], `[] 1`},
		{SchemaConnect, `{"schema":{"type":"int32"},"payload":7}`, `[7] 0`},
		{SchemaRaw, framed, `[] 0`},
	} {
		forms, unknown, err := TableKeys(t.Context(), Layout{Schema: test.schema}, registry, "t", [][]byte{[]byte(test.key)})
		if got := fmt.Sprintf("%s %d", forms, unknown); got != test.want || err != nil {
			t.Errorf("%q: got %s, %v", test, got, err)
		}
	}
	registry.FailAt = registry.Requests.Load() + 3
	if _, _, err := TableKeys(t.Context(), Layout{Schema: SchemaRegistry}, registry, "t", [][]byte{[]byte(framed)}); !errors.Is(err, schema.ErrUnavailable) {
		t.Errorf("without the registry: %v", err)
	}
}

// asService is a catalog that may give several tables the same location.
type asService struct{ iceberg.Catalog }

func (s asService) Load(ctx context.Context) (*iceberg.Table, error) {
	table, err := s.Catalog.Load(ctx)
	if err == nil {
		table.InDirectory = false
	}
	return table, err
}

func TestErasureLeavesTheFilesOfOtherTablesAndEngines(t *testing.T) {
	// Another engine may have rewritten all manifests of the other table.
	for _, manifest := range []string{"metadata/firn-0123456789ab-1-m0", "metadata/optimized-m-1.avro"} {
		w := newSecretWorld(t, ModeAppend)
		w.wrap = func(catalog iceberg.Catalog) iceberg.Catalog { return asService{catalog} }
		w.write()
		others := []string{manifest, dataPrefix(strings.Repeat("a", 32)) + "0.parquet", "data/00000-0.parquet"}
		content, err := w.table().Storage.Read(t.Context(), strings.TrimPrefix(w.table().Current().ManifestList, "s3://lake/t/"))
		must(t, err)
		for _, key := range others {
			must(t, w.table().Storage.Write(t.Context(), key, content))
		}
		_, err = w.erase(w.bucket, w.order())
		must(t, err)
		w.checkErased()
		for _, key := range others {
			_, err := w.bucket.Stat(t.Context(), key)
			must(t, err)
		}
	}
}

func TestErasureSparesTheRowsThatReuseLostOffsets(t *testing.T) {
	w := newKeyedWorld(t, 1)
	w.request.Layout.Mode = ModeAppend
	w.put(0, "kept", "v")
	w.put(0, secret, "v")
	w.export()
	erasure := w.order()
	erasure.Selects = func(_ int32, offset int64, _ []byte) bool { return offset == 1 }
	w.elect(1, 1)
	w.put(0, "later", "v")
	w.export()
	_, err := w.erase(w.bucket, erasure)
	must(t, err)
	w.checkState()
}

func TestErasureDecodesAKeyOnlyWithTheSchemaOfItsRow(t *testing.T) {
	w := newKeyedWorld(t, 1)
	w.request.Layout.Mode = ModeAppend
	registry := w.useRegistry()
	const a, b = `{"name":"a","type":"int"}`, `{"name":"b","type":"int"}`
	first := registry.Avro("t-key", typedtest.Record(a+","+b))
	registry.Avro("t-key", typedtest.Record(b+","+a))
	guid := schema.ID{GUID: [16]byte{3: 1}}
	registry.Stored[0].GUID = guid.String()
	value := []byte(registry.Avro("t-value", typedtest.Record(a))(fields{"a": 0}))
	ordered, other := []byte(first(fields{"a": 1, "b": 2})), []byte(first(fields{"a": 2, "b": 1}))
	byNumber := record.Header{Key: schema.KeyHeader, Value: ordered[:5]}
	w.batch(0, record.PlainProducer(), func(b *record.Builder) {
		b.Append(0, other, value)
		b.Append(0, other[5:], value, byNumber)
		b.Append(0, ordered[5:], value, record.Header{Key: "null"}, byNumber)
		b.Append(0, ordered[5:], value, record.Header{Key: schema.KeyHeader, Value: append([]byte{1}, guid.GUID[:]...)})
		b.Append(0, ordered[5:], value, record.Header{Key: "apicurio.key.globalId", Value: []byte{7: 1}})
	})
	w.export()
	forms, _, err := TableKeys(t.Context(), w.request.Layout, registry, "t", [][]byte{ordered[5:]})
	must(t, err)
	erasure, erased := w.order(), []int64{}
	erasure.Selects = func(_ int32, offset int64, key []byte) bool {
		found := slices.ContainsFunc(forms, func(form []byte) bool { return bytes.Equal(form, key) })
		if found {
			erased = append(erased, offset)
		}
		return found
	}
	if rows, err := w.erase(w.bucket, erasure); err != nil || rows != 3 || !slices.Equal(erased, []int64{2, 3, 4}) {
		t.Errorf("erased %d rows at %v: %v", rows, erased, err)
	}
}

func TestARegistryFailureDoesNotQuoteAKey(t *testing.T) {
	registry := &typedtest.Registry{FailAt: 2}
	key := []byte(typedtest.Prefix(123456789) + "rest")
	_, _, err := TableKeys(t.Context(), Layout{Schema: SchemaRegistry}, registry, "t", [][]byte{key})
	if !errors.Is(err, schema.ErrUnavailable) || strings.Contains(err.Error(), "123456789") {
		t.Errorf("got %v", err)
	}
}

func TestErasureCountsDeadLetters(t *testing.T) {
	w := newSecretWorld(t, ModeAppend)
	erasure := w.order()
	erasure.Selects = func(_ int32, _ int64, key []byte) bool { return string(key) == "dead" }
	for range 2 {
		if rows, err := w.erase(w.bucket, erasure); rows != 1 || err != nil {
			t.Fatalf("erased %d rows: %v", rows, err)
		}
	}
}

func TestErasureFollowsGCDisabledInTheSameRun(t *testing.T) {
	w := newSecretWorld(t, ModeAppend)
	before := w.keys("data/")
	w.request.Layout.Properties = map[string]string{iceberg.PropertyGC: "false"}
	if _, err := w.erase(w.bucket, w.order()); err == nil || !strings.Contains(err.Error(), "gc.enabled is false") {
		t.Errorf("the erasure returned %v", err)
	}
	if after := w.keys("data/"); !slices.Equal(after, before) {
		t.Errorf("the data files changed from %q to %q", before, after)
	}
}
