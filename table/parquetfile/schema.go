package parquetfile

import (
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/firnlog/firn/table/columns"
)

// group is a Parquet group node that preserves the order of its fields. parquet.Group sorts them by name.
type group struct {
	parquet.Group
	fields []parquet.Field
}

// Fields implements parquet.Node.
func (g group) Fields() []parquet.Field { return g.fields }

func groupOf(schema columns.Schema) group {
	g := group{Group: parquet.Group{}}
	for i := range schema {
		name, node := schema[i].Name, nodeOf(&schema[i])
		g.Group[name], g.fields = node, append(g.fields, parquet.Group{name: node}.Fields()...)
	}
	return g
}

// SchemaOf converts schema to a Parquet schema, preserving any field ids.
func SchemaOf(schema columns.Schema) *parquet.Schema {
	return parquet.NewSchema("record", groupOf(schema))
}

func nodeOf(column *columns.Column) parquet.Node {
	var node parquet.Node
	switch column.Type {
	case columns.Struct:
		node = groupOf(column.Children)
	case columns.List:
		node = parquet.List(nodeOf(&column.Children[0]))
	case columns.Map:
		node = parquet.Map(nodeOf(&column.Children[0]), nodeOf(&column.Children[1]))
	default:
		node = leafOf(column)
	}
	if !column.Required && !column.NotNull {
		node = parquet.Optional(node)
	}
	if column.ID != 0 {
		node = parquet.FieldID(node, column.ID)
	}
	return node
}

func leafOf(column *columns.Column) parquet.Node {
	switch column.Type {
	case columns.Boolean:
		return parquet.Leaf(parquet.BooleanType)
	case columns.Int:
		return parquet.Leaf(parquet.Int32Type)
	case columns.Long:
		return parquet.Leaf(parquet.Int64Type)
	case columns.Float:
		return parquet.Leaf(parquet.FloatType)
	case columns.Double:
		return parquet.Leaf(parquet.DoubleType)
	case columns.Decimal:
		return parquet.Decimal(column.Scale, column.Precision, decimalType(column.Precision))
	case columns.UUID: // without bounds: Iceberg's libraries disagree on the order of UUIDs
		return parquet.Leaf(unindexed{parquet.UUID().Type()})
	case columns.Date:
		return parquet.Date()
	case columns.TimeOfDay:
		return parquet.TimeAdjusted(parquet.Microsecond, false)
	case columns.Timestamp, columns.LocalTimestamp:
		return parquet.TimestampAdjusted(parquet.Microsecond, column.Type == columns.Timestamp)
	}
	node := parquet.String()
	if column.Type == columns.Binary {
		node = parquet.Leaf(parquet.ByteArrayType)
	}
	switch {
	case column.Short:
		return parquet.Encoded(node, &parquet.RLEDictionary)
	case column.Bounded:
		return node
	}
	return parquet.Leaf(unindexed{node.Type()})
}

// decimalType returns the physical type that Iceberg prescribes for a precision.
func decimalType(precision int) parquet.Type {
	switch {
	case precision <= columns.IntPrecision:
		return parquet.Int32Type
	case precision <= columns.LongPrecision:
		return parquet.Int64Type
	}
	return parquet.FixedLenByteArrayType(columns.DecimalBytes(precision))
}

// withoutBounds returns options that disable min/max statistics for UUID, string, binary and JSON columns, unless they
// are marked Short or Bounded. The footer would otherwise hold possibly large values in full.
func withoutBounds(schema columns.Schema, parent []string) (options []parquet.WriterOption) {
	for _, column := range schema {
		path := append(slices.Clone(parent), column.Name)
		switch column.Type {
		case columns.List:
			path = append(path, "list")
		case columns.Map:
			path = append(path, "key_value")
		case columns.String, columns.Binary, columns.JSON, columns.UUID:
			if !column.Short && !column.Bounded {
				options = append(options, parquet.SkipPageBounds(path...))
			}
		}
		options = append(options, withoutBounds(column.Children, path)...)
	}
	return options
}

// unindexed wraps a Parquet type to suppress the column index of a column without min/max statistics. parquet-go would
// otherwise write empty bounds for every page, and readers that trust the index would skip pages that match their
// filter.
type unindexed struct{ parquet.Type }

// NewColumnIndexer implements parquet.Type.
func (u unindexed) NewColumnIndexer(sizeLimit int) parquet.ColumnIndexer {
	return noIndex{u.Type.NewColumnIndexer(sizeLimit)}
}

type noIndex struct{ parquet.ColumnIndexer }

// ColumnIndex implements parquet.ColumnIndexer.
func (noIndex) ColumnIndex() format.ColumnIndex { return format.ColumnIndex{} }
