package iceberg

import (
	"slices"
	"strconv"
)

// Manifest is an entry of a manifest list.
type Manifest struct {
	Path              string `avro:"manifest_path"`
	Length            int64  `avro:"manifest_length"`
	SpecID            int32  `avro:"partition_spec_id"`
	Content           int32  `avro:"content"` // 0 for data files, 1 for delete files
	SequenceNumber    int64  `avro:"sequence_number"`
	MinSequenceNumber int64  `avro:"min_sequence_number"`
	AddedSnapshotID   int64  `avro:"added_snapshot_id"`
	AddedFiles        int32  `avro:"added_files_count"`
	ExistingFiles     int32  `avro:"existing_files_count"`
	DeletedFiles      int32  `avro:"deleted_files_count"`
	AddedRows         int64  `avro:"added_rows_count"`
	ExistingRows      int64  `avro:"existing_rows_count"`
	DeletedRows       int64  `avro:"deleted_rows_count"`

	Partitions  *[]PartitionSummary `avro:"partitions"`
	KeyMetadata *[]byte             `avro:"key_metadata"`

	uncounted bool // true if the file or row counts are missing, as format version 1 allows
}

// LiveFiles returns the number of files that the manifest lists and that are not deleted. If the manifest list has no
// counts, it returns maxManifestEntries.
func (m *Manifest) LiveFiles() int {
	if m.uncounted {
		return maxManifestEntries
	}
	return int(m.AddedFiles) + int(m.ExistingFiles)
}

// LiveFiles returns the sum of Manifest.LiveFiles.
func LiveFiles(list []Manifest) (count int) {
	for i := range list {
		count += list[i].LiveFiles()
	}
	return count
}

// Where returns the manifests of a list that meet a condition.
func Where(list []Manifest, wanted func(Manifest) bool) []Manifest {
	return slices.DeleteFunc(slices.Clone(list), func(m Manifest) bool { return !wanted(m) })
}

// PartitionSummary is the range of one partition field in a manifest.
type PartitionSummary struct {
	ContainsNull bool    `avro:"contains_null"`
	ContainsNaN  *bool   `avro:"contains_nan"`
	Lower        *[]byte `avro:"lower_bound"`
	Upper        *[]byte `avro:"upper_bound"`
}

func listSchema() string {
	summary := avroRecord("r508",
		avroField(509, "contains_null", avroBoolean), avroOptional(518, "contains_nan", avroBoolean),
		avroOptional(510, "lower_bound", avroBytes), avroOptional(511, "upper_bound", avroBytes))
	return avroRecord("manifest_file",
		avroField(500, "manifest_path", avroString), avroField(501, "manifest_length", avroLong),
		avroField(502, "partition_spec_id", avroInt), avroField(517, "content", avroInt),
		avroField(515, "sequence_number", avroLong), avroField(516, "min_sequence_number", avroLong),
		avroField(503, "added_snapshot_id", avroLong),
		avroField(504, "added_files_count", avroInt), avroField(505, "existing_files_count", avroInt),
		avroField(506, "deleted_files_count", avroInt),
		avroField(512, "added_rows_count", avroLong), avroField(513, "existing_rows_count", avroLong),
		avroField(514, "deleted_rows_count", avroLong),
		avroOptional(507, "partitions", avroArray(508, summary)), avroOptional(519, "key_metadata", avroBytes))
}

func encodeList(snapshot *Snapshot, list []Manifest) ([]byte, error) {
	header := map[string]string{
		"snapshot-id": strconv.FormatInt(snapshot.ID, 10), "parent-snapshot-id": "null",
		"sequence-number": strconv.FormatInt(snapshot.SequenceNumber, 10), "format-version": strconv.Itoa(formatVersion),
	}
	if snapshot.ParentID != nil {
		header["parent-snapshot-id"] = strconv.FormatInt(*snapshot.ParentID, 10)
	}
	return encodeAvro(listSchema(), header, list)
}

func decodeList(data []byte) (list []Manifest, err error) {
	err = decodeAvro(data, nil, func(r record) error {
		m := Manifest{
			Path: r.text(500), Length: r.long(501), SpecID: int32(r.long(502)), Content: int32(r.long(517)),
			SequenceNumber: r.long(515), MinSequenceNumber: r.long(516), AddedSnapshotID: r.long(503),
			AddedFiles: int32(r.long(504)), ExistingFiles: int32(r.long(505)), DeletedFiles: int32(r.long(506)),
			AddedRows: r.long(512), ExistingRows: r.long(513), DeletedRows: r.long(514),
			KeyMetadata: nullable(r.bytes(519)), uncounted: r.require(504, 505, 506, 512, 513, 514) != nil,
		}
		if r.get(507) != nil {
			summaries := []PartitionSummary{}
			for _, p := range r.children(507) {
				summary := PartitionSummary{Lower: nullable(p.bytes(510)), Upper: nullable(p.bytes(511))}
				summary.ContainsNull, _ = p.get(509).(bool)
				if containsNaN, ok := p.get(518).(bool); ok {
					summary.ContainsNaN = &containsNaN
				}
				summaries = append(summaries, summary)
			}
			m.Partitions = &summaries
		}
		list = append(list, m)
		return r.require(500, 501, 502)
	})
	return list, err
}
