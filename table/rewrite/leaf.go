package rewrite

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/table/columns"
)

// bufferedValues is the number of values that are decoded at a time for each leaf column.
const bufferedValues = 128

// levels maps a Parquet file's definition levels to those of the reader's schema, along the path from the root to one
// column. The two differ where a required column has become optional.
type levels struct {
	definitions []uint8         // the schema's level for each level of the file; the last also covers deeper ones
	parent      *parquet.Column // the deepest group that the file has; nil for the root
}

// enter returns l extended to source, a child column in the file. required is true if the reader's schema requires that
// column.
func (l levels) enter(source *parquet.Column, required bool) levels {
	level := l.definitions[len(l.definitions)-1]
	if !required {
		level++
	}
	kept := l.definitions
	if source.Required() {
		kept = kept[:len(kept)-1]
	}
	return levels{definitions: append(slices.Clone(kept), level), parent: source}
}

// leaf reads one leaf column of the reader's schema from a file. If the file lacks the column but has its enclosing
// struct, source is another leaf of that struct, which is read only to learn where the struct is null.
type leaf struct {
	column *columns.Column
	// The file's column to read; nil if the file lacks the whole top-level column, or if fault is set.
	source      *parquet.Column
	former      *columns.Column // the old column that the file stores, if a type change has replaced it with column
	fault       error
	missing     bool
	repeated    bool
	definitions []uint8
	// The highest repetition level to keep; higher ones occur only if source stands in for a missing column.
	repetition int

	groups        int   // number of row groups started
	row, groupEnd int64 // row of the next value, and the end of its row group
	pages         parquet.Pages
	page          parquet.Page
	values        parquet.ValueReader
	buffer, ahead []parquet.Value
}

// sourceOf returns the child of group that has the field id of column, or else of a column that it has replaced. It
// returns nil if there is none.
func sourceOf(group *parquet.Column, column *columns.Column) *parquet.Column {
	for ; column != nil; column = column.Former {
		if source := childByID(group, column.ID); source != nil {
			return source
		}
	}
	return nil
}

func childByID(group *parquet.Column, id int) *parquet.Column {
	if i := slices.IndexFunc(group.Columns(), func(c *parquet.Column) bool { return c.ID() == id }); i >= 0 {
		return group.Columns()[i]
	}
	return nil
}

// bind appends to r.leaves a reader for each leaf of column. source is the matching column in the file, or nil if the
// file lacks it.
func (r *Reader) bind(column *columns.Column, source *parquet.Column, at levels) {
	former := column.Former
	for former != nil && (source == nil || former.ID != source.ID()) {
		former = former.Former
	}
	switch {
	case source == nil && column.Required:
		r.bindAll(column, leaf{fault: fmt.Errorf("it lacks the required column %s", column.Name)})
	case source == nil:
		l := leaf{missing: true, source: at.parent, definitions: at.definitions}
		for l.source != nil && !l.source.Leaf() {
			l.source, l.repetition = l.source.Columns()[0], at.parent.MaxRepetitionLevel()
		}
		r.bindAll(column, l)
	case !holds(cmp.Or(former, column), source):
		r.bindAll(column, leaf{fault: fmt.Errorf("its column %s cannot be read as %s", source.Name(), column.Type)})
	case source.Leaf():
		r.bindAll(column, leaf{
			source: source, definitions: at.enter(source, column.Required).definitions,
			repetition: source.MaxRepetitionLevel(), former: former,
		})
	case column.Type == columns.Struct:
		for i := range column.Children {
			r.bind(&column.Children[i], sourceOf(source, &column.Children[i]), at.enter(source, column.Required))
		}
	default:
		entries := source.Columns()[0]
		for i := range column.Children {
			r.bind(&column.Children[i], entries.Columns()[i], at.enter(source, column.Required).enter(entries, false))
		}
	}
}

func (r *Reader) bindAll(column *columns.Column, l leaf) {
	for i := range column.Children {
		r.bindAll(&column.Children[i], l)
	}
	if len(column.Children) == 0 {
		l.column, l.repeated = column, l.source != nil && l.source.MaxRepetitionLevel() > 0
		r.leaves = append(r.leaves, l)
	}
}

// holds reports whether the file's column source can be read as the type of column.
func holds(column *columns.Column, source *parquet.Column) bool {
	if children := source.Columns(); source.Repeated() || source.Leaf() != (len(column.Children) == 0) {
		return false
	} else if !source.Leaf() {
		return column.Type == columns.Struct ||
			len(children) == 1 && children[0].Repeated() && len(children[0].Columns()) == len(column.Children)
	}
	switch kind := source.Type().Kind(); column.Type {
	case columns.Boolean:
		return kind == parquet.Boolean
	case columns.Int, columns.Date:
		return kind == parquet.Int32
	case columns.Long:
		return kind == parquet.Int32 || kind == parquet.Int64
	case columns.TimeOfDay, columns.Timestamp, columns.LocalTimestamp:
		return kind == parquet.Int64
	case columns.Float:
		return kind == parquet.Float
	case columns.Double:
		return kind == parquet.Float || kind == parquet.Double
	case columns.Decimal:
		return slices.Contains([]parquet.Kind{parquet.Int32, parquet.Int64, parquet.FixedLenByteArray}, kind)
	case columns.UUID:
		return kind == parquet.FixedLenByteArray && source.Type().Length() == columns.UUIDBytes
	default:
		return kind == parquet.ByteArray
	}
}

// fill ensures that a value is buffered. It may skip whole pages before row. It returns io.EOF at the row group's
// end.
func (l *leaf) fill(row int64) (err error) {
	for len(l.ahead) == 0 {
		if l.values == nil {
			parquet.Release(l.page)
			if l.page, err = l.pages.ReadPage(); err != nil {
				l.page = nil
				return err
			}
			if count := l.page.NumValues(); !l.repeated && l.row+count <= row {
				l.row += count
				continue
			}
			l.values = l.page.Values()
		}
		l.buffer = slices.Grow(l.buffer[:0], bufferedValues)[:bufferedValues]
		n, err := l.values.ReadValues(l.buffer)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		l.ahead = l.buffer[:n]
		if n == 0 || err != nil {
			l.values = nil
		}
	}
	return nil
}

func (l *leaf) close() {
	if l.pages != nil {
		parquet.Release(l.page)
		_ = l.pages.Close() // Close only releases buffers
	}
	l.pages, l.page, l.values, l.ahead = nil, nil, nil, nil
}

// put converts a value read from the file to a cell, and appends it to the leaf of rows with the given index.
func (l *leaf) put(rows *columns.Rows, index int, value parquet.Value, converter *columns.Converter) error {
	if value.RepetitionLevel() > l.repetition {
		return nil
	}
	c := columns.Cell{
		Repetition: uint8(value.RepetitionLevel()),
		Definition: l.definitions[min(value.DefinitionLevel(), len(l.definitions)-1)],
	}
	stored := l.column
	if l.former != nil {
		stored = l.former
	}
	switch kind := stored.Type; {
	case l.missing || value.IsNull():
	case kind == columns.Decimal:
		c.Bits = decimalBits(rows, value, stored.Precision)
	case value.Kind() == parquet.ByteArray || kind == columns.UUID:
		c.Bits = rows.Keep(value.ByteArray())
	case kind == columns.Float:
		c.Bits = uint64(math.Float32bits(value.Float()))
	case value.Kind() == parquet.Float:
		c.Bits = math.Float64bits(float64(value.Float()))
	case kind == columns.Double:
		c.Bits = math.Float64bits(value.Double())
	case kind != columns.Boolean:
		c.Bits = uint64(integer(value))
	case value.Boolean():
		c.Bits = 1
	}
	if l.former != nil && !value.IsNull() {
		var fits bool
		if c.Bits, fits = converter.Convert(rows, c.Bits, l.former, l.column); !fits {
			return fmt.Errorf("column %s: %w", l.column.Name, ErrInexact)
		}
	}
	rows.Put(index, c)
	return nil
}

func integer(value parquet.Value) int64 {
	if value.Kind() == parquet.Int32 {
		return int64(value.Int32())
	}
	return value.Int64()
}

// decimalBits converts a decimal of any physical type to the Cell.Bits of a decimal column with the given precision.
func decimalBits(rows *columns.Rows, value parquet.Value, precision int) uint64 {
	var long [8]byte
	var wide [16]byte
	stored := long[:]
	if value.Kind() == parquet.FixedLenByteArray {
		stored = value.ByteArray()
	} else {
		binary.BigEndian.PutUint64(stored, uint64(integer(value)))
	}
	for i := range wide {
		wide[i] = byte(int8(stored[0]) >> 7) // sign extension
	}
	copy(wide[len(wide)-len(stored):], stored)
	if precision <= columns.LongPrecision {
		return binary.BigEndian.Uint64(wide[len(long):])
	}
	return rows.Keep(wide[len(wide)-columns.DecimalBytes(precision):])
}
