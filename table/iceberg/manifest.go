package iceberg

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

const (
	statusExisting = iota
	statusAdded
	statusDeleted
)

// entry is a record of a manifest. A nil snapshot id or sequence number is inherited from the manifest list.
type entry struct {
	status                             int32
	snapshotID, sequence, fileSequence *int64
	file                               DataFile
}

func (e entry) inherit(m *Manifest) entry {
	e.snapshotID = cmp.Or(e.snapshotID, &m.AddedSnapshotID)
	e.sequence = cmp.Or(e.sequence, &m.SequenceNumber)
	// Only added files, and those from format version 1, inherit a file sequence number.
	if e.status == statusAdded || m.SequenceNumber == 0 {
		e.fileSequence = cmp.Or(e.fileSequence, &m.SequenceNumber)
	}
	e.file.SequenceNumber, e.file.SpecID = *e.sequence, int(m.SpecID)
	return e
}

type avroEntry struct {
	Status       int32    `avro:"status"`
	SnapshotID   *int64   `avro:"snapshot_id"`
	Sequence     *int64   `avro:"sequence_number"`
	FileSequence *int64   `avro:"file_sequence_number"`
	File         avroFile `avro:"data_file"`
}

type avroFile struct {
	Content      int32               `avro:"content"`
	Path         string              `avro:"file_path"`
	Format       string              `avro:"file_format"`
	Partition    map[string]any      `avro:"partition"`
	Rows         int64               `avro:"record_count"`
	Size         int64               `avro:"file_size_in_bytes"`
	ColumnSizes  *[]avroPair[int64]  `avro:"column_sizes"`
	ValueCounts  *[]avroPair[int64]  `avro:"value_counts"`
	NullCounts   *[]avroPair[int64]  `avro:"null_value_counts"`
	NaNCounts    *[]avroPair[int64]  `avro:"nan_value_counts"`
	Lower        *[]avroPair[[]byte] `avro:"lower_bounds"`
	Upper        *[]avroPair[[]byte] `avro:"upper_bounds"`
	KeyMetadata  *[]byte             `avro:"key_metadata"`
	SplitOffsets *[]int64            `avro:"split_offsets"`
	EqualityIDs  *[]int32            `avro:"equality_ids"`
	SortOrderID  *int32              `avro:"sort_order_id"`
	Referenced   *string             `avro:"referenced_data_file"`
}

type avroPair[V any] struct {
	Key   int32 `avro:"key"`
	Value V     `avro:"value"`
}

func pairs[V any](m map[int]V) *[]avroPair[V] {
	var list []avroPair[V]
	for _, id := range slices.Sorted(maps.Keys(m)) {
		list = append(list, avroPair[V]{Key: int32(id), Value: m[id]})
	}
	return nullable(list)
}

func unpair[V any](list []record, keyID int, value func(record, int) V) map[int]V {
	if len(list) == 0 {
		return nil
	}
	m := make(map[int]V, len(list))
	for _, pair := range list {
		m[int(pair.long(keyID))] = value(pair, keyID+1)
	}
	return m
}

func manifestSchema(spec typedSpec) string {
	file := avroRecord("r2",
		avroField(134, "content", avroInt), avroField(100, "file_path", avroString),
		avroField(101, "file_format", avroString), avroField(102, "partition", spec.avroType()),
		avroField(103, "record_count", avroLong), avroField(104, "file_size_in_bytes", avroLong),
		avroOptional(108, "column_sizes", avroMap(117, avroLong)),
		avroOptional(109, "value_counts", avroMap(119, avroLong)),
		avroOptional(110, "null_value_counts", avroMap(121, avroLong)),
		avroOptional(137, "nan_value_counts", avroMap(138, avroLong)),
		avroOptional(125, "lower_bounds", avroMap(126, avroBytes)),
		avroOptional(128, "upper_bounds", avroMap(129, avroBytes)),
		avroOptional(131, "key_metadata", avroBytes), avroOptional(132, "split_offsets", avroArray(133, avroLong)),
		avroOptional(135, "equality_ids", avroArray(136, avroInt)), avroOptional(140, "sort_order_id", avroInt),
		avroOptional(143, "referenced_data_file", avroString))
	return avroRecord("manifest_entry",
		avroField(0, "status", avroInt), avroOptional(1, "snapshot_id", avroLong),
		avroOptional(3, "sequence_number", avroLong), avroOptional(4, "file_sequence_number", avroLong),
		avroField(2, "data_file", file))
}

// manifestWriter collects the entries of a new manifest of data files or of delete files. It encodes each entry as it
// is added, because column statistics take several times more memory in decoded form.
type manifestWriter struct {
	spec    typedSpec
	deletes bool
	schema  *avro.Schema
	entries []entry // the collected entries, without column statistics
	records [][]byte
}

func newManifestWriter(spec typedSpec, deletes bool) (*manifestWriter, error) {
	schema, err := parseForWriting(manifestSchema(spec))
	return &manifestWriter{spec: spec, deletes: deletes, schema: schema}, err
}

func (w *manifestWriter) add(e entry) (err error) {
	record := avroEntry{
		Status: e.status, SnapshotID: e.snapshotID, Sequence: e.sequence, FileSequence: e.fileSequence,
		File: encodeFile(&e.file),
	}
	if record.File.Partition, err = w.spec.encode(&e.file); err != nil {
		return err
	}
	encoded, err := w.schema.Encode(&record)
	e.file = e.file.WithoutStats()
	w.entries, w.records = append(w.entries, e), append(w.records, encoded)
	return err
}

// encode returns the collected entries as an Avro manifest file.
func (w *manifestWriter) encode(schema *Schema) ([]byte, error) {
	schemaJSON, err := json.Marshal(schema)
	if err != nil {
		return nil, err
	}
	specJSON, err := json.Marshal(orEmpty(w.spec.Fields))
	if err != nil {
		return nil, err
	}
	header := map[string]string{
		"schema": string(schemaJSON), "schema-id": strconv.Itoa(schema.ID),
		"partition-spec": string(specJSON), "partition-spec-id": strconv.Itoa(w.spec.ID),
		"format-version": strconv.Itoa(formatVersion), "content": "data",
	}
	if w.deletes {
		header["content"] = "deletes"
	}
	return containerOf(manifestSchema(w.spec), header, w.records)
}

func encodeFile(f *DataFile) avroFile {
	file := avroFile{
		Content: int32(f.Content), Path: f.Path, Format: f.Format, Rows: f.Rows, Size: f.Size,
		ColumnSizes: pairs(f.ColumnSizes), ValueCounts: pairs(f.ValueCounts), NullCounts: pairs(f.NullCounts),
		NaNCounts: pairs(f.NaNCounts), Lower: pairs(f.Lower), Upper: pairs(f.Upper),
		KeyMetadata: nullable(f.keyMetadata), SplitOffsets: nullable(f.SplitOffsets),
		EqualityIDs: nullable(f.equalityIDs), SortOrderID: f.sortOrderID,
	}
	if f.ReferencedDataFile != "" {
		file.Referenced = &f.ReferencedDataFile
	}
	return file
}

// decodeManifest visits the entries of a manifest. If stats is false, it may skip the column statistics, which saves
// most of the work.
func decodeManifest(data []byte, stats bool, visit func(entry) error) error {
	var skipped []int
	if !stats {
		skipped = []int{108, 109, 110, 137, 125, 128, 132}
	}
	return decodeAvro(data, skipped, func(r record) error {
		if err := r.require(0, 2); err != nil {
			return err
		}
		if err := r.child(2).require(100, 101, 103, 104); err != nil {
			return err
		}
		return visit(entry{
			status: int32(r.long(0)), snapshotID: optional[int64](r.get(1)), sequence: optional[int64](r.get(3)),
			fileSequence: optional[int64](r.get(4)), file: decodeFile(r.child(2)),
		})
	})
}

func decodeFile(r record) DataFile {
	f := DataFile{
		Content: Content(r.long(134)), Path: r.text(100), Format: strings.ToUpper(r.text(101)),
		Rows: r.long(103), Size: r.long(104),
		ColumnSizes: unpair(r.children(108), 117, record.long), ValueCounts: unpair(r.children(109), 119, record.long),
		NullCounts: unpair(r.children(110), 121, record.long), NaNCounts: unpair(r.children(137), 138, record.long),
		Lower: unpair(r.children(125), 126, record.bytes), Upper: unpair(r.children(128), 129, record.bytes),
		keyMetadata: r.bytes(131), SplitOffsets: numbers[int64](r.get(132)), equalityIDs: numbers[int32](r.get(135)),
		sortOrderID: optional[int32](r.get(140)), ReferencedDataFile: r.text(143), Values: decodeTuple(r.child(102)),
	}
	path := f.Lower[PathFieldID]
	if f.Content == PositionDeletes && f.ReferencedDataFile == "" && bytes.Equal(path, f.Upper[PathFieldID]) {
		f.ReferencedDataFile = string(path)
	}
	return f
}

// describe returns the manifest list entry for a new manifest, with Path and Length unset.
func describe(snapshot *Snapshot, spec typedSpec, deletes bool, entries []entry) Manifest {
	m := Manifest{
		SpecID: int32(spec.ID), SequenceNumber: snapshot.SequenceNumber, MinSequenceNumber: snapshot.SequenceNumber,
		AddedSnapshotID: snapshot.ID, Partitions: nullable(spec.summarize(entries)),
	}
	if deletes {
		m.Content = 1
	}
	for _, e := range entries {
		switch e.status {
		case statusAdded:
			m.AddedFiles, m.AddedRows = m.AddedFiles+1, m.AddedRows+e.file.Rows
		case statusExisting:
			m.ExistingFiles, m.ExistingRows = m.ExistingFiles+1, m.ExistingRows+e.file.Rows
			m.MinSequenceNumber = min(m.MinSequenceNumber, *e.sequence)
		default:
			m.DeletedFiles, m.DeletedRows = m.DeletedFiles+1, m.DeletedRows+e.file.Rows
		}
	}
	return m
}
