package parquetfile

import (
	"bytes"
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/firnlog/firn/table/columns"
)

const (
	// boundBytes is the length to which the bounds of string and binary columns are truncated, to keep manifests small. It
	// is enough for a record key that contains a UUID.
	boundBytes = 64
	// filePathID is the field id of the file_path column in a position delete file. Its bounds must not be truncated,
	// because readers use them to identify the data file.
	filePathID = 2147483546
)

// Stats holds the statistics that an Iceberg manifest records for a file.
type Stats struct {
	Rows int64 `json:"rows"`
	// The leaf columns that have a field id, are not in a list or map, and pass hasStats.
	Columns []ColumnStats `json:"columns"`
	// NaNs has the number of NaNs for each float and double column of Columns, by field id. Bounds do not cover NaN.
	NaNs map[int]int64 `json:"nans,omitempty"`
}

// ColumnStats describes the values of one column in a file.
type ColumnStats struct {
	ID     int   `json:"id"`
	Values int64 `json:"values"` // including nulls
	Nulls  int64 `json:"nulls"`
	// Lower and Upper are the column's bounds, in Iceberg's single-value binary serialization. Nil means no bound.
	Lower []byte `json:"lower,omitzero"`
	Upper []byte `json:"upper,omitzero"`
}

// statsOf returns the statistics that a file's footer has.
func statsOf(footer *format.FileMetaData) Stats {
	stats := Stats{Rows: footer.NumRows}
	var leaf int
	var walk func(elements []format.SchemaElement, repeated bool) []format.SchemaElement
	walk = func(elements []format.SchemaElement, repeated bool) []format.SchemaElement {
		element, rest := &elements[0], elements[1:]
		repeated = repeated || element.RepetitionType.V == format.Repeated
		for range element.NumChildren.V {
			rest = walk(rest, repeated)
		}
		if element.NumChildren.V == 0 {
			leaf++
			if !repeated && element.FieldID != 0 && hasStats(leaf-1, element.Name) {
				stats.Columns = append(stats.Columns, columnStats(element, footer.RowGroups, leaf-1))
			}
		}
		return rest
	}
	for rest := footer.Schema[1:]; len(rest) > 0; {
		rest = walk(rest, false)
	}
	return stats
}

func columnStats(element *format.SchemaElement, groups []format.RowGroup, leaf int) ColumnStats {
	stats, bounded := ColumnStats{ID: int(element.FieldID)}, true
	compare := comparison(element)
	var lower, upper []byte
	for i := range groups {
		chunk := &groups[i].Columns[leaf].MetaData
		least, greatest := chunk.Statistics.MinValue, chunk.Statistics.MaxValue
		stats.Values, stats.Nulls = stats.Values+chunk.NumValues, stats.Nulls+chunk.Statistics.NullCount
		switch {
		case chunk.NumValues == chunk.Statistics.NullCount:
		case least == nil || greatest == nil || isNaN(element, least) || isNaN(element, greatest):
			bounded = false
		default:
			if lower == nil || compare(least, lower) < 0 {
				lower = least
			}
			if upper == nil || compare(greatest, upper) > 0 {
				upper = greatest
			}
		}
	}
	if !bounded || lower == nil {
		return stats
	}
	stats.Lower, stats.Upper = bytes.Clone(lower), bytes.Clone(upper)
	_, isText := element.LogicalType.Value.(*format.StringType)
	switch {
	case isDecimal(element):
		stats.Lower, stats.Upper = decimalBound(element, lower), decimalBound(element, upper)
	case element.Type.V == format.ByteArray && stats.ID != filePathID:
		stats.Lower, stats.Upper = truncate(stats.Lower, isText), truncateUp(stats.Upper, isText)
	}
	return stats
}

func isDecimal(element *format.SchemaElement) bool {
	_, is := element.LogicalType.Value.(*format.DecimalType)
	return is
}

func isNaN(element *format.SchemaElement, value []byte) bool {
	switch element.Type.V {
	case format.Float:
		return math.IsNaN(float64(parquet.Float.Value(value).Float()))
	case format.Double:
		return math.IsNaN(parquet.Double.Value(value).Double())
	}
	return false
}

func countNaNs(column columns.Place, cells []columns.Cell) (count int64) {
	isFloat := column.Type == columns.Float
	for _, c := range cells {
		value := math.Float64frombits(c.Bits)
		if isFloat {
			value = float64(math.Float32frombits(uint32(c.Bits)))
		}
		if c.Definition == column.Definition && math.IsNaN(value) {
			count++
		}
	}
	return count
}

// comparison returns a function that compares two PLAIN-encoded values of a column.
func comparison(element *format.SchemaElement) func(a, b []byte) int {
	kind, isNumber := map[format.Type]parquet.Type{
		format.Int32: parquet.Int32Type, format.Int64: parquet.Int64Type,
		format.Float: parquet.FloatType, format.Double: parquet.DoubleType,
	}[element.Type.V]
	switch {
	case isDecimal(element) && !isNumber:
		kind = parquet.Decimal(0, 1, parquet.ByteArrayType).Type()
	case !isNumber:
		return bytes.Compare
	}
	return func(a, b []byte) int { return kind.Compare(kind.Kind().Value(a), kind.Kind().Value(b)) }
}

// decimalBound converts a PLAIN-encoded decimal to an Iceberg bound: its shortest big-endian two's complement.
func decimalBound(element *format.SchemaElement, value []byte) []byte {
	switch element.Type.V {
	case format.Int32:
		value = binary.BigEndian.AppendUint32(nil, binary.LittleEndian.Uint32(value))
	case format.Int64:
		value = binary.BigEndian.AppendUint64(nil, binary.LittleEndian.Uint64(value))
	}
	for len(value) > 1 && int8(value[0]) == int8(value[1])>>7 {
		value = value[1:]
	}
	return bytes.Clone(value)
}

// truncate returns the first boundBytes of a value, or fewer so that a text ends with a whole character.
func truncate(value []byte, isText bool) []byte {
	end := min(len(value), boundBytes)
	for isText && end > 0 && end < len(value) && !utf8.RuneStart(value[end]) {
		end--
	}
	return value[:end]
}

// truncateUp shortens an upper bound to about boundBytes, rounding up so that the result is not less than value. It
// returns nil if that is impossible. It may modify value.
func truncateUp(value []byte, isText bool) []byte {
	if len(value) <= boundBytes {
		return value
	}
	for value = truncate(value, isText); len(value) > 0; {
		last, size := rune(value[len(value)-1]), 1
		if isText {
			last, size = utf8.DecodeLastRune(value)
		}
		switch value = value[:len(value)-size]; {
		case isText && utf8.ValidRune(last+1):
			return utf8.AppendRune(value, last+1)
		case !isText && last < math.MaxUint8:
			return append(value, byte(last+1))
		}
	}
	return nil
}
