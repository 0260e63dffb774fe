package iceberg

import "encoding/binary"

// Content is the kind of a file: data, position deletes or equality deletes.
type Content int

// The kinds of files. firn never writes equality deletes.
const (
	Data Content = iota
	PositionDeletes
	EqualityDeletes
)

// The field ids of the columns file_path and pos of a position delete file.
const (
	PathFieldID = 2147483546
	PosFieldID  = 2147483545
)

// Parquet is the format of the files that firn writes.
const Parquet = "PARQUET"

// DataFile describes a data file or a delete file. The maps are keyed by field id, and may omit any column.
type DataFile struct {
	Content Content `json:"content,omitempty"`
	Path    string  `json:"path"`             // absolute: see Storage.Path
	Format  string  `json:"format,omitempty"` // empty means Parquet
	Rows    int64   `json:"rows"`
	Size    int64   `json:"size"`
	// SpecID and Values are the file's partition.
	SpecID int   `json:"-"`
	Values Tuple `json:"partition,omitempty"`
	// ReceiptDay is the file's day partition, which an export partitioned by day stores in its progress records instead of
	// Values. This package ignores it; convert it with DayTuple.
	ReceiptDay *int32 `json:"day,omitempty"`

	ColumnSizes  map[int]int64  `json:"column_sizes,omitempty"`
	ValueCounts  map[int]int64  `json:"value_counts,omitempty"` // including nulls and NaNs
	NullCounts   map[int]int64  `json:"null_counts,omitempty"`
	NaNCounts    map[int]int64  `json:"nan_counts,omitempty"`
	Lower        map[int][]byte `json:"lower,omitempty"`
	Upper        map[int][]byte `json:"upper,omitempty"`
	SplitOffsets []int64        `json:"split_offsets,omitempty"`

	// ReferencedDataFile is the path of the only data file whose rows a position delete file deletes, or empty.
	ReferencedDataFile string `json:"referenced_data_file,omitempty"`

	// SequenceNumber is set when a file is read from a manifest, and ignored when it is added.
	SequenceNumber int64 `json:"-"`

	// firn never sets the fields below, but preserves what other writers have set.
	keyMetadata []byte
	equalityIDs []int32
	sortOrderID *int32
}

// Plain reports whether the file is unencrypted Parquet.
func (f *DataFile) Plain() bool {
	return (f.Format == "" || f.Format == Parquet) && len(f.keyMetadata) == 0
}

// WithoutStats returns a copy of f without the column statistics, which take most of a DataFile's memory.
func (f *DataFile) WithoutStats() DataFile {
	c := *f
	c.ColumnSizes, c.ValueCounts, c.NullCounts, c.NaNCounts, c.Lower, c.Upper = nil, nil, nil, nil, nil, nil
	return c
}

// DeletesOf returns the position delete files that may apply to each data file, by its path. A delete file without a
// ReferencedDataFile may apply to several, so its rows must be filtered by path.
func DeletesOf(files []DataFile) map[string][]DataFile {
	byPath, byPartition := map[string][]*DataFile{}, map[Partition][]*DataFile{}
	for i := range files {
		switch f := &files[i]; {
		case f.Content != PositionDeletes:
		case f.ReferencedDataFile != "":
			byPath[f.ReferencedDataFile] = append(byPath[f.ReferencedDataFile], f)
		default:
			byPartition[f.Partition()] = append(byPartition[f.Partition()], f)
		}
	}
	deletes := map[string][]DataFile{}
	for i := range files {
		data := &files[i]
		if data.Content != Data {
			continue
		}
		for _, candidates := range [][]*DataFile{byPath[data.Path], byPartition[data.Partition()]} {
			for _, f := range candidates {
				if f.SequenceNumber >= data.SequenceNumber {
					deletes[data.Path] = append(deletes[data.Path], *f)
				}
			}
		}
	}
	return deletes
}

// IntBound encodes a bound of an int or date column.
func IntBound(v int32) []byte { return binary.LittleEndian.AppendUint32(nil, uint32(v)) }

// LongBound encodes a bound of a long column, or of a time or timestamp column in microseconds.
func LongBound(v int64) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(v)) }
