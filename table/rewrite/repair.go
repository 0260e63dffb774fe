package rewrite

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// Repair moves values from the catch-all column "other" into the typed columns that can now hold them, and counts the
// rest.
type Repair struct {
	// Columns are the export's columns, which map to record fields. The table decides their types.
	Columns columns.Schema
	// Declared is true if the field types come from record schemas rather than from inference.
	Declared bool
	// Needs, if not nil, collects the column types needed for the values that still do not fit.
	Needs columns.Needs

	// Moved counts the rows in which values were moved out of "other". Misfits counts the values that remain there.
	Moved   int64
	Misfits []columns.Misfit
}

// Leftover is a row with values that stay in "other".
type Leftover struct {
	Other     []byte // the row's "other" value; valid only during the callback
	Kinds     uint64 // a hash of the fields and types of the row's misfits
	Partition int32
	Offset    int64
}

// withFields returns schema with its columns mapped to record fields as in r.Columns. It excludes partition source
// columns from the repair: a rewritten row stays in its partition, so queries for the moved value would miss it.
func (r *Repair) withFields(table *iceberg.Table, schema columns.Schema) columns.Schema {
	schema = schema.WithFields(r.Columns)
	for _, place := range schema.Places() {
		for _, spec := range table.Specs {
			if slices.ContainsFunc(spec.Fields, func(f iceberg.PartitionField) bool { return f.SourceID == place.ID }) {
				place.Freeze()
			}
		}
	}
	return schema
}

func (r *Repair) begin(schema columns.Schema, in input) *columns.Repair {
	return columns.NewRepair(schema, r.Declared, func(index int) bool {
		l := &in.leaves[index]
		return !l.missing && l.former == nil
	}, r.Needs)
}

func (r *Repair) end(file *columns.Repair) {
	for _, misfit := range file.Misfits() {
		r.Misfits = columns.AddMisfit(r.Misfits, misfit)
	}
}

// copy is like Writer.copy, but repairs each row before writing it.
func (r *Repair) copy(ctx context.Context, w *Writer, schema columns.Schema, in input) error {
	file := r.begin(schema, in)
	defer r.end(file)
	return in.eachRow(ctx, func(row int64) error {
		if err := in.Read(row, 0, len(in.leaves), w.Rows); err != nil {
			return err
		}
		if moved, _ := file.Apply(w.Rows); moved {
			r.Moved++
		}
		return w.EndRow(ctx)
	})
}

// Survey returns the data files that a repair would change, and counts the misfits in the other files. It calls see,
// which may be nil, for each row that still has misfits.
func (r *Repair) Survey(ctx context.Context, table *iceberg.Table, data []iceberg.DataFile,
	deletes map[string][]iceberg.DataFile, see func(Leftover),
) (changed []iceberg.DataFile, _ error) {
	schema, err := columnsOf(table)
	if err != nil {
		return nil, err
	}
	schema = r.withFields(table, schema)
	rows, parts := columns.NewRows(schema, ""), map[columns.Part]int{}
	for _, place := range schema.Places() {
		parts[place.Holds] = place.First
	}
	other := parts[columns.Other]
	cell := func(part columns.Part) columns.Cell { return rows.Leaves[parts[part]].Cells[0] }
	err = eachInput(ctx, table, data, schema, deletedBy(table, deletes), func(in input) error {
		file, changes := r.begin(schema, in), false
		err := in.eachRow(ctx, func(row int64) error {
			rows.Reset()
			if err := in.Read(row, other, other+1, rows); err != nil || rows.Leaves[other].Cells[0].Definition == 0 {
				return err
			}
			if err := errors.Join(in.Read(row, 0, other, rows), in.Read(row, other+1, len(in.leaves), rows)); err != nil {
				return err
			}
			moved, kinds := file.Apply(rows)
			changes = changes || moved
			if kinds != 0 && see != nil {
				see(Leftover{
					Other: rows.Bytes(cell(columns.Other)), Kinds: kinds,
					Partition: int32(cell(columns.Partition).Bits), Offset: int64(cell(columns.Offset).Bits),
				})
			}
			return nil
		})
		if changes {
			changed = append(changed, in.listed)
		} else {
			r.end(file)
		}
		return err
	})
	return changed, err
}

// FieldColumns returns the columns of a table, with the record fields that export, the export's own schema, has for
// them.
func FieldColumns(table *iceberg.Table, export columns.Schema) (columns.Schema, error) {
	schema, err := columnsOf(table)
	return schema.WithFields(export), err
}
