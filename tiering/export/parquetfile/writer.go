package parquetfile

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/compress/zstd"

	"github.com/firnlog/firn/tiering/export/columns"
)

const (
	// rowGroupBytes, before compression, bounds a writer's memory: a row group is held until it is complete.
	rowGroupBytes = 64 << 20
	// cellBytes is what a cell counts besides its text.
	cellBytes = 8
	// writeBytes is large enough that system calls do not count.
	writeBytes = 256 << 10
)

// Compressions are the names of the codecs, the default first.
func Compressions() []string { return []string{"zstd", "snappy", "gzip", "none"} }

// Options are the library's options for files of a schema.
func Options(schema columns.Schema, compression string) ([]parquet.WriterOption, error) {
	codec, known := map[string]compress.Codec{
		"zstd": &zstd.Codec{Level: zstd.SpeedFastest}, "snappy": &parquet.Snappy, "gzip": &parquet.Gzip,
		"none": &parquet.Uncompressed,
	}[compression]
	if !known {
		return nil, fmt.Errorf("unknown compression %q", compression)
	}
	return append(withoutBounds(schema, nil), parquet.Compression(codec), parquet.DataPageStatistics(false),
		parquet.WriteBufferSize(writeBytes)), nil
}

// Writer writes one file after the other and keeps its memory. It is not for concurrent use.
type Writer struct {
	file   *parquet.Writer
	kinds  []parquet.Kind // by leaf
	values []parquet.Value
	held   int // bytes of the open row group
}

// NewWriter makes a writer for files of one schema.
func NewWriter(schema columns.Schema, compression string) (*Writer, error) {
	options, err := Options(schema, compression)
	if err != nil {
		return nil, err
	}
	converted := parquet.NewSchema("record", groupOf(schema))
	w := &Writer{file: parquet.NewWriter(io.Discard, append(options, converted)...)}
	for _, path := range converted.Columns() {
		leaf, _ := converted.Lookup(path...)
		w.kinds = append(w.kinds, leaf.Node.Type().Kind())
	}
	return w, nil
}

// Begin begins a file. All files of a writer have metadata with the same keys.
func (w *Writer) Begin(out io.Writer, metadata map[string]string) {
	w.file.Reset(out)
	w.held = 0
	for _, key := range slices.Sorted(maps.Keys(metadata)) {
		w.file.SetKeyValueMetadata(key, metadata[key])
	}
}

// Write copies rows into the file.
func (w *Writer) Write(rows *columns.Rows) error {
	if rows.Count == 0 {
		return nil
	}
	for i, column := range w.file.ColumnWriters() {
		if _, err := column.WriteRowValues(w.convert(rows, i)); err != nil {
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

// convert makes the library's values of a leaf. Making one is slow beside copying one, and many columns hardly change.
func (w *Writer) convert(rows *columns.Rows, leaf int) []parquet.Value {
	cells, kind := rows.Leaves[leaf].Cells, w.kinds[leaf]
	w.values = slices.Grow(w.values[:0], len(cells))
	w.held += cellBytes * len(cells)
	values := w.values[:len(cells)]
	for i := 0; i < len(cells); {
		c, made := cells[i], &values[i]
		switch kind {
		case parquet.Boolean:
			*made = parquet.BooleanValue(c.Bits != 0)
		case parquet.Int32:
			*made = parquet.Int32Value(int32(c.Bits))
		case parquet.Int64:
			*made = parquet.Int64Value(int64(c.Bits))
		case parquet.Double:
			*made = parquet.DoubleValue(math.Float64frombits(c.Bits))
		default:
			data := rows.Bytes(c)
			w.held += len(data)
			*made = parquet.ByteArrayValue(data)
		}
		if c.Definition > 0 { // the library tells a null by its level alone
			*made = made.Level(int(c.Repetition), int(c.Definition), leaf)
		}
		for i++; i < len(cells) && cells[i] == c; i++ {
			values[i] = *made
		}
	}
	return values
}
