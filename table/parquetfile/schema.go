package parquetfile

import (
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/firnlog/firn/table/columns"
)

// group keeps its fields in order; the library's sorts them by name.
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

func nodeOf(column *columns.Column) parquet.Node {
	var node parquet.Node
	switch column.Type {
	case columns.Struct:
		node = groupOf(column.Children)
	case columns.List:
		node = parquet.List(nodeOf(&column.Children[0]))
	case columns.Boolean:
		node = parquet.Leaf(parquet.BooleanType)
	case columns.Int:
		node = parquet.Leaf(parquet.Int32Type)
	case columns.Long:
		node = parquet.Leaf(parquet.Int64Type)
	case columns.Timestamp:
		node = parquet.Timestamp(parquet.Microsecond)
	case columns.Double:
		node = parquet.Leaf(parquet.DoubleType)
	case columns.Binary:
		node = parquet.Leaf(unindexed{parquet.ByteArrayType})
	default:
		if node = parquet.Leaf(unindexed{parquet.String().Type()}); column.Short {
			node = parquet.Encoded(parquet.String(), &parquet.RLEDictionary)
		}
	}
	if column.Required {
		return node
	}
	return parquet.Optional(node)
}

// withoutBounds leaves out the least and the greatest value of columns whose values may be large: the footer would
// hold them in full.
func withoutBounds(schema columns.Schema, parent []string) (options []parquet.WriterOption) {
	for _, column := range schema {
		path := append(slices.Clone(parent), column.Name)
		switch column.Type {
		case columns.List:
			path = append(path, "list")
		case columns.String, columns.Binary, columns.JSON:
			if !column.Short {
				options = append(options, parquet.SkipPageBounds(path...))
			}
		}
		options = append(options, withoutBounds(column.Children, path)...)
	}
	return options
}

// unindexed is the type of a column without bounds. The library would give it an index in which every page has empty
// bounds, and readers that trust the index would pass over pages that their filter matches.
type unindexed struct{ parquet.Type }

// NewColumnIndexer implements parquet.Type.
func (u unindexed) NewColumnIndexer(sizeLimit int) parquet.ColumnIndexer {
	return noIndex{u.Type.NewColumnIndexer(sizeLimit)}
}

type noIndex struct{ parquet.ColumnIndexer }

// ColumnIndex implements parquet.ColumnIndexer.
func (noIndex) ColumnIndex() format.ColumnIndex { return format.ColumnIndex{} }
