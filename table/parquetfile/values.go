package parquetfile

import (
	"slices"
	"unsafe"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/table/columns"
)

// content mirrors the first fields of parquet.Value; a test checks the layout. It lets convert set a value's content in
// place, instead of calling parquet-go's constructors, which take a sixth of a typed export's time.
type content struct {
	ptr *byte
	u64 uint64 // the bits of a number, or the count of bytes
}

// convert converts a leaf's cells to parquet.Values. The library recognizes a null by its definition level alone.
func (w *Writer) convert(rows *columns.Rows, leaf int) []parquet.Value {
	cells, kind := rows.Leaves[leaf].Cells, w.kinds[leaf]
	w.values = slices.Grow(w.values[:0], len(cells))
	w.held += cellBytes * len(cells)
	values, model := w.values[:len(cells)], parquet.ZeroValue(kind)
	isBytes := kind == parquet.ByteArray || kind == parquet.FixedLenByteArray
	var repetition, definition uint8 // the current levels of model
	for i, c := range cells {
		if c.Repetition != repetition || c.Definition != definition {
			repetition, definition = c.Repetition, c.Definition
			model = model.Level(int(repetition), int(definition), leaf)
		}
		values[i] = model
		if made := (*content)(unsafe.Pointer(&values[i])); isBytes { //nolint:gosec // see content
			data := rows.Bytes(c)
			w.held += len(data)
			made.ptr, made.u64 = unsafe.SliceData(data), uint64(len(data)) //nolint:gosec // see content
		} else {
			made.u64 = c.Bits
		}
	}
	return values
}
