package iceberg

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func hintOf(t *testing.T, catalog *Directory) string {
	return string(must(catalog.storage.Read(t.Context(), hintKey)))
}

func TestAnAppendTakesEffectOnceWhereverItFails(t *testing.T) {
	for _, killed := range []bool{false, true} {
		for call, reached := 1, true; reached; call++ {
			synctest.Test(t, func(t *testing.T) {
				bucket, catalog := create(t, "")
				must(appendFile(t.Context(), catalog, "a"))
				rules := []objectstoretest.Rule{{When: objectstoretest.Times(call, call, objectstoretest.Always()), Then: objectstoretest.LoseAnswer()}}
				if killed {
					rules = append(rules, objectstoretest.Rule{When: objectstoretest.Times(call, 1<<30, objectstoretest.Always()), Then: objectstoretest.Refuse()})
				}
				reached = false
				faulty := objectstoretest.NewFaulty(bucket, func(c objectstoretest.Call, _ objectstoretest.Fault) { reached = c.Number >= call }, rules...)
				if _, err := appendFile(t.Context(), open(faulty), "b"); err != nil {
					must(appendFile(t.Context(), open(bucket), "b"))
				}
				if hint, files := hintOf(t, catalog), live(t, bucket); files != "a@1 b@2" || hint != "3" {
					t.Errorf("call %d, killed %v: files %s, hint %s", call, killed, files, hint)
				}
			})
		}
	}
}

func TestAPausedWriterCannotCommitUnderTheNumberOfADeletedVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for others := keptVersions - 1; others <= keptVersions+4; others++ {
			bucket, catalog := create(t, "")
			paused := false
			must(Update(t.Context(), open(bucket), func(*Table) (*Change, error) {
				for i := 0; i < others && !paused; i++ {
					must(appendFile(t.Context(), catalog, fmt.Sprint(i)))
				}
				paused = true
				return &Change{Add: []DataFile{file("late")}}, nil
			}))
			sizes, _, _ := catalog.versions(t.Context(), 0)
			if files := live(t, bucket); !strings.Contains(files, fmt.Sprint("late@", others+1)) || len(sizes) != keptVersions+1 {
				t.Errorf("after %d other commits: %s, and %d versions", others, files, len(sizes))
			}
		}
	})
}

func TestUnknownMetadataIsPreserved(t *testing.T) {
	bucket, catalog := create(t, "")
	must(appendFile(t.Context(), catalog, "a"))
	storage := catalog.storage
	text := strings.NewReplacer(
		`"format-version"`, `"statistics":[{"snapshot-id":9007199254740993}],"format-version"`,
		`"manifest-list"`, `"in-snapshot":1,"manifest-list"`, `"name":"time"`, `"name":"time","in-field":2,"doc":"when"`,
		`"spec-id"`, `"in-spec":3,"spec-id"`, `"type":"branch"`, `"type":"branch","min-snapshots-to-keep":4`,
		`"schemas":[{`, `"schemas":[{"identifier-field-ids":[1],`,
	).Replace(string(must(storage.Read(t.Context(), versionKey(2)))))
	must(bucket.PutIfAbsent(t.Context(), versionKey(3), []byte(text)))
	must(EvolveSchema(t.Context(), catalog, append(definition("").Fields, Field{Name: "n", Type: Long}), nil))
	must(appendFile(t.Context(), catalog, "b"))
	text = string(must(storage.Read(t.Context(), versionKey(5))))
	for part, count := range map[string]int{
		`"statistics":[{"snapshot-id":9007199254740993}]`: 1, `"in-snapshot":1`: 1, `"in-field":2`: 2, `"doc":"when"`: 2,
		`"in-spec":3`: 1, `"min-snapshots-to-keep":4`: 1, `"identifier-field-ids":[1]`: 2, `"sort-orders"`: 1,
	} {
		if strings.Count(text, part) != count {
			t.Errorf("%s is not %d times in %s", part, count, text)
		}
	}
}

func TestUnusableTablesAreRejected(t *testing.T) {
	for want, edit := range map[string][2]string{
		"format version 3":         {`"format-version":2`, `"format-version":3`},
		"was created in s3://away": {`"location":"s3://lake`, `"location":"s3://away`},
		"missing snapshot":         {`"snapshots":[`, `"snapshots":[],"others":[`},
		`"week" is unknown`:        {`"transform":"day"`, `"transform":"week"`},
		"outside the table's":      {`"manifest-list":"s3://lake`, `"manifest-list":"s3://away`},
		"invalid character":        {`{`, `<`},
	} {
		bucket, catalog := create(t, "time")
		a, b := file("a"), file("b")
		a.Values, b.Values = DayTuple(nil), DayTuple(nil)
		must(once(t.Context(), catalog, "a", Change{Add: []DataFile{a}}))
		text := strings.Replace(string(must(catalog.storage.Read(t.Context(), versionKey(2)))), edit[0], edit[1], 1)
		must(bucket.PutIfAbsent(t.Context(), versionKey(3), []byte(text)))
		if _, err := once(t.Context(), open(bucket), "b", Change{Add: []DataFile{b}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	bucket := objectstore.NewMemory()
	must(bucket.PutIfAbsent(t.Context(), "metadata/00001-a.metadata.json", []byte("{}")))
	if _, err := LoadOrCreate(t.Context(), open(bucket), definition("")); err == nil || !strings.Contains(err.Error(), "--catalog") {
		t.Errorf("the location of a catalog's table: %v", err)
	}
}

func TestManifestsAreReadByFieldID(t *testing.T) {
	// This writer has other names, another order, a field that firn does not know, and a day as a plain int.
	schema := avroRecord("entry", avroField(2, "f", avroRecord("file",
		avroField(104, "record_count", avroLong), avroField(103, "file_size_in_bytes", avroLong),
		avroField(105, "block_size", avroLong), avroField(101, "format", avroString), avroField(100, "p", avroString),
		avroField(102, "part", avroRecord("part", avroField(1000, "d", avroInt))))),
		avroOptional(3, "seq", avroLong), avroField(0, "s", avroInt))
	file := map[string]any{"record_count": 100, "file_size_in_bytes": 7, "block_size": 1, "format": "parquet", "p": "a", "part": map[string]any{"d": 5}}
	var entries []entry
	must(0, decodeManifest(must(encodeAvro(schema, nil, []map[string]any{{"f": file, "s": 0, "seq": 3}, {"f": file, "s": 1, "seq": nil}})), true, func(e entry) error {
		entries = append(entries, e)
		return nil
	}))
	for i, sequence := range []int64{3, 9} {
		got := entries[i].inherit(&Manifest{SequenceNumber: 9}).file
		if text := string(must(json.Marshal(got))); text != `{"path":"a","format":"PARQUET","rows":7,"size":100,"partition":"010a"}` || got.SequenceNumber != sequence {
			t.Errorf("entry %d: %s at %d", i, text, got.SequenceNumber)
		}
	}
	if _, err := decodeList(must(encodeAvro(schema, nil, []map[string]any{{"f": file, "s": 0, "seq": 3}}))); err == nil {
		t.Error("a manifest was taken for a manifest list")
	}
}

func TestALoadReadsLittleOfAVersionThatItKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, catalog := create(t, "")
		for i := range 20 {
			must(appendFile(t.Context(), catalog, fmt.Sprint(i)))
		}
		var read int64
		reader := open(objectstoretest.NewFaulty(bucket, func(c objectstoretest.Call, _ objectstoretest.Fault) { read += c.Bytes }))
		table := must(reader.Load(t.Context()))
		first := read
		must(reader.Load(t.Context()))
		if read-first > first/4 {
			t.Errorf("the first load read %d bytes, and the second %d", first, read-first)
		}
		// Another table takes its place, with a version of the same number and size.
		key := must(table.Storage.Key(table.MetadataLocation))
		uuid, updated := NewUUID(), fmt.Sprint(`"last-updated-ms":`, table.LastUpdatedMs)
		other := strings.NewReplacer(table.UUID, uuid, updated, fmt.Sprint(`"last-updated-ms":`, table.LastUpdatedMs+1)).
			Replace(string(must(table.Storage.Read(t.Context(), key))))
		if err := table.Storage.Write(t.Context(), key, []byte(other)); err != nil || must(reader.Load(t.Context())).UUID != uuid {
			t.Errorf("the load returned the earlier table: %v", err)
		}
	})
}

// advance commits new versions without any change.
func advance(t *testing.T, catalog *Directory, count int) (table *Table) {
	for range count {
		table = must(catalog.Commit(t.Context(), must(catalog.Load(t.Context())), Commit{}))
	}
	return table
}

func TestACommitPassesOverFewDeleteMarkers(t *testing.T) {
	memory, _ := create(t, "")
	bucket := &objectstoretest.Markers{Bucket: memory}
	catalog := open(bucket)
	advance(t, catalog, 230)
	bucket.TakePassed()
	advance(t, catalog, 1)
	passed := bucket.TakePassed()
	if sizes, newest, _ := catalog.versions(t.Context(), 0); passed > 5*keptVersions || newest != 232 || len(sizes) != keptVersions+1 {
		t.Errorf("passed over %d delete markers; %d versions up to %d are left", passed, len(sizes), newest)
	}
}

func TestAWriterThatFellBehindFindsTheNewestVersion(t *testing.T) {
	for _, at := range []int{40, 95} {
		for _, others := range []int{1, keptVersions, keptVersions + 2, 2 * keptVersions, 3*keptVersions + 2, 70} {
			for _, leftOver := range []int{0, 1, keptVersions + 1, 2 * keptVersions} { // as by failed deletions
				bucket, reader := create(t, "")
				base, writer := advance(t, reader, at-1), open(bucket)
				data := must(reader.storage.Read(t.Context(), versionKey(at)))
				advance(t, open(bucket), others)
				for version := at - leftOver + 1; version <= at; version++ {
					must(bucket.PutIfAbsent(t.Context(), versionKey(version), data))
				}
				if leftOver != keptVersions+1 { // otherwise only the hint tells
					must(at, reader.writeHint(t.Context(), at))
				}
				if _, err := writer.Commit(t.Context(), base, Commit{}); !errors.Is(err, ErrConflict) {
					t.Errorf("at %d, %d behind, %d left over: the commit returns %v", at, others, leftOver, err)
				}
				if got := must(reader.Load(t.Context())).MetadataLocation; !strings.HasSuffix(got, versionKey(at+others)) {
					t.Errorf("at %d, %d behind, %d left over: loaded %s", at, others, leftOver, got)
				}
			}
		}
	}
}
