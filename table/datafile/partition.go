package datafile

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// Partitioner computes the Iceberg partition values of rows. It is not safe for concurrent use.
type Partitioner struct {
	transforms []iceberg.Transform
	sources    []columns.Place // each transform's source column; Column is nil if the result is always null
	tuple      []byte
	decimal    [8]byte
}

// NewPartitioner returns a Partitioner for a table's partition spec, or nil if the spec has no fields.
func NewPartitioner(table *iceberg.Metadata, specID int, schema columns.Schema) (*Partitioner, error) {
	transforms, err := table.Transforms(specID)
	if len(transforms) == 0 {
		return nil, err
	}
	p, places := &Partitioner{transforms: transforms, sources: make([]columns.Place, len(transforms))}, schema.Places()
	for i, f := range table.Spec(specID).Fields {
		if at := slices.IndexFunc(places, func(c columns.Place) bool { return c.ID == f.SourceID }); at >= 0 {
			p.sources[i] = places[at]
		} else if source, _ := table.Source(f.SourceID); f.Transform != iceberg.Void {
			return nil, fmt.Errorf("the table is partitioned by its column %s, which this export does not fill: fields "+
				"require --schema infer, connect or registry", source.Name)
		}
	}
	return p, nil
}

// OfLast returns the partition values of the last row in rows, encoded as an iceberg.Tuple. The result is valid until
// the next call.
func (p *Partitioner) OfLast(rows *columns.Rows) []byte {
	p.tuple = p.tuple[:0]
	for i := range p.transforms {
		p.tuple = p.transforms[i].Apply(p.lastValue(rows, &p.sources[i])).Append(p.tuple)
	}
	return p.tuple
}

func (p *Partitioner) lastValue(rows *columns.Rows, source *columns.Place) iceberg.Value {
	if source.Column == nil {
		return iceberg.Value{}
	}
	cells := rows.Leaves[source.First].Cells
	cell := cells[len(cells)-1]
	if cell.Definition < source.Definition {
		return iceberg.Value{}
	}
	switch source.Type {
	case columns.String, columns.JSON, columns.Binary, columns.UUID:
		return iceberg.BytesValue(rows.Bytes(cell))
	case columns.Decimal:
		if source.Precision > columns.LongPrecision {
			return iceberg.DecimalValue(rows.Bytes(cell))
		}
		return iceberg.DecimalValue(binary.BigEndian.AppendUint64(p.decimal[:0], cell.Bits))
	}
	return iceberg.NumberValue(int64(cell.Bits))
}
