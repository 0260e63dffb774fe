package parquetfile

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"

	"github.com/firnlog/firn/table/columns"
)

const (
	// LotBytes is the recommended amount of data per Write. A zstd page of raw values is closed by the first Write that
	// takes it past half a zstd block, so with Writes of this size it fits in one block.
	LotBytes = 56 << 10
	// rowGroupBytes is the target uncompressed size of a row group. It bounds a Writer's memory, because a row group is
	// buffered until it is complete.
	rowGroupBytes = 64 << 20
	// cellBytes is the size counted for each cell, in addition to its byte content.
	cellBytes = 8
	// writeBytes is the write buffer size, large enough to make system calls negligible.
	writeBytes = 256 << 10
)

// Compressions returns the names of the supported codecs, with the default first.
func Compressions() []string { return []string{"zstd", "snappy", "gzip", "none"} }

// Options returns the parquet-go writer options for a schema and codec. They must not be shared between writers.
func Options(schema columns.Schema, compression string) ([]parquet.WriterOption, error) {
	codec, known := map[string]compress.Codec{
		"zstd": &zstdCodec{}, "snappy": &parquet.Snappy, "gzip": &parquet.Gzip,
		"none": &parquet.Uncompressed,
	}[compression]
	if !known {
		return nil, fmt.Errorf("unknown compression %q", compression)
	}
	// Use plain and dictionary encodings in version 1 pages, which every reader supports. parquet-go defaults to newer
	// formats.
	options := append(withoutBounds(schema, nil), parquet.DefaultEncoding(&parquet.Plain), parquet.DataPageVersion(1))
	if compression == "zstd" && schema.TypeOf(columns.Value) != "" {
		options = append(options, parquet.PageBufferSize(zstdBlockBytes/2))
	}
	options = append(options, wideOptions(schema)...)
	return append(options, parquet.Compression(codec), parquet.DataPageStatistics(false),
		parquet.WriteBufferSize(writeBytes)), nil
}

// Writer writes Parquet files one at a time, reusing its buffers. It is not safe for concurrent use.
type Writer struct {
	file    *parquet.GenericWriter[any]
	kinds   []parquet.Kind // the physical type of each leaf column
	notNull []columns.Place
	values  []parquet.Value
	held    int // the estimated uncompressed size of the open row group, in bytes

	floats []columns.Place // the float and double columns that can have statistics
	nans   map[int]int64   // the number of NaNs in the file, by field id; a Parquet footer lacks it
}

// NewWriter makes a writer for files of one schema.
func NewWriter(schema columns.Schema, compression string) (*Writer, error) {
	options, err := Options(schema, compression)
	if err != nil {
		return nil, err
	}
	converted := SchemaOf(schema)
	w := &Writer{file: parquet.NewGenericWriter[any](io.Discard, append(options, converted)...)}
	w.notNull = schema.NotNull()
	w.floats = slices.DeleteFunc(schema.Places(), func(p columns.Place) bool {
		return p.Type != columns.Float && p.Type != columns.Double || p.Repeated || p.ID == 0 || !hasStats(p.First, p.Name)
	})
	for _, path := range converted.Columns() {
		leaf, _ := converted.Lookup(path...)
		w.kinds = append(w.kinds, leaf.Node.Type().Kind())
	}
	return w, nil
}

// Begin starts a new file on out. The metadata must have the same keys for every file of a Writer.
func (w *Writer) Begin(out io.Writer, metadata map[string]string) {
	w.file.Reset(out)
	w.held, w.nans = 0, map[int]int64{}
	for _, key := range slices.Sorted(maps.Keys(metadata)) {
		w.file.SetKeyValueMetadata(key, metadata[key])
	}
}

// Write copies rows into the file.
func (w *Writer) Write(rows *columns.Rows) error {
	if rows.Count == 0 {
		return nil
	}
	for _, column := range w.floats {
		w.nans[column.ID] += countNaNs(column, rows.Leaves[column.First].Cells)
	}
	for i, column := range w.file.ColumnWriters() {
		values := w.convert(rows, i)
		if err := w.lowerLevels(values, i); err != nil {
			return err
		}
		if _, err := column.WriteRowValues(values); err != nil {
			return err
		}
	}
	if w.held < rowGroupBytes {
		return nil
	}
	w.held = 0
	return w.file.Flush()
}

// End completes the file.
func (w *Writer) End() error { return w.file.Close() }

// Stats describes the file that End has completed.
func (w *Writer) Stats() Stats {
	stats := statsOf(w.file.File().Metadata())
	stats.NaNs = w.nans
	return stats
}
