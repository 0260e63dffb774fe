package export

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
)

var errRepartitioned = fmt.Errorf("%w: its partitioning has changed", errStale)

// byFields reports whether the table is partitioned by anything but the day of the record timestamp.
func (l Layout) byFields() bool { return l.PartitionBy != ByNothing && l.PartitionBy != ByDay }

// neverPartitioned reports whether the table has a single partition spec and that spec is empty. This includes a table
// that firn created before the first record, whose partitioning by a field is added later.
func neverPartitioned(table *iceberg.Table) bool {
	return len(table.Specs) == 1 && len(table.Specs[0].Fields) == 0
}

// readPartitioning copies the table's current partitioning into last, the plan that represents its committed state.
func (t *Table) readPartitioning(last *Plan) error {
	table := t.loaded
	if IsOwn(table) && neverPartitioned(table) && last.Layout.PartitionBy != ByNothing {
		last.Table.awaitsPartitions = true
		return nil
	}
	timestamp := matchColumns(last.tableColumns(), t.fields(), false).Of(columns.Time)
	var terms tableoption.Partitioning
	for _, f := range table.Spec(table.DefaultSpecID).Fields {
		source, _ := table.Source(f.SourceID)
		if f.SourceID == timestamp.ID && f.Transform == ByDay {
			source.Name = ""
		}
		terms = append(terms, tableoption.Term{Transform: f.Transform, Field: source.Name})
	}
	last.Layout.PartitionBy = terms.String()
	_, err := table.Transforms(table.DefaultSpecID)
	return err
}

// partitionTerms parses partitionBy and resolves its field names to the paths of the plan's columns. missing is the
// first field that has no column.
func (p *Plan) partitionTerms(partitionBy string) (terms []iceberg.PartitionTerm, missing string, _ error) {
	parsed, err := tableoption.ParsePartitioning(partitionBy)
	schema := p.tableColumns()
	for _, term := range parsed {
		column := columnPath(schema, cmp.Or(term.Field, schema.Of(columns.Time).Name))
		if column == "" {
			column, missing = term.Field, cmp.Or(missing, term.Field)
		}
		terms = append(terms, iceberg.PartitionTerm{Column: column, Transform: term.Transform})
	}
	return terms, missing, err
}

// columnPath resolves a dotted path of column or field names to a column's path, or to "" if there is no such column.
func columnPath(schema columns.Schema, path string) string {
	for _, matches := range []func(c *columns.Column, name string) bool{
		func(c *columns.Column, name string) bool { return c.Name == name },
		func(c *columns.Column, name string) bool { return c.Field == name },
		(*columns.Column).IsNamed,
	} {
		parent, rest, nested := strings.Cut(path, ".")
		for i := range schema {
			if c := &schema[i]; matches(c, path) {
				return c.Name
			} else if nested && c.Type == columns.Struct && matches(c, parent) {
				if child := columnPath(c.Children, rest); child != "" {
					return c.Name + "." + child
				}
			}
		}
	}
	return ""
}

// acceptsPartitioning reports whether the plan's destination is partitioned by partitionBy, or is a table whose
// partitioning has yet to be set.
func (p *Plan) acceptsPartitioning(partitionBy string) bool {
	if partitionBy == p.Layout.PartitionBy || p.Table != nil && p.Table.awaitsPartitions {
		return true
	}
	has, _, hasErr := p.partitionTerms(p.Layout.PartitionBy)
	wanted, _, err := p.partitionTerms(partitionBy)
	return hasErr == nil && err == nil && slices.EqualFunc(has, wanted, func(a, b iceberg.PartitionTerm) bool {
		return a.Transform == b.Transform && strings.EqualFold(a.Column, b.Column)
	})
}

// definePartitions adds the plan's partitioning to definition, unless the table is already partitioned or the partition
// columns are not known yet.
func (t *Table) definePartitions(plan *Plan, definition *iceberg.Definition) error {
	if t.loaded != nil && !neverPartitioned(t.loaded) {
		_, err := datafile.NewPartitioner(t.loaded.Metadata, t.loaded.DefaultSpecID, plan.Columns)
		if len(plan.Columns) == 0 {
			return nil
		}
		return err
	}
	terms, missing, err := plan.partitionTerms(plan.Layout.PartitionBy)
	switch {
	case err != nil || missing != "" && len(plan.Columns) == 0:
		return err
	case missing != "" && plan.Layout.Schema == SchemaRaw:
		return fmt.Errorf("cannot partition by %s: fields require --schema infer, connect or registry", missing)
	case missing != "":
		return fmt.Errorf("cannot partition by %s: no sampled record has a value for that field outside lists and maps; "+
			"check its name, or declare an inferred field with --types %[1]s=TYPE", missing)
	}
	definition.Partitions = terms
	_, _, err = definition.Layout()
	return err
}

// partition adds the partition terms to a table that was never partitioned, and returns the table. It fails if another
// writer has changed the partitioning.
func (t *Table) partition(ctx context.Context, table *iceberg.Table, terms []iceberg.PartitionTerm) (
	*iceberg.Table, error,
) {
	switch {
	case t.loaded != nil && table.DefaultSpecID != t.loaded.DefaultSpecID:
		return nil, errRepartitioned
	case len(terms) == 0 || !neverPartitioned(table):
		return table, nil
	}
	table, err := iceberg.AddPartitioning(ctx, t.Catalog, terms)
	if err == nil && !slices.EqualFunc(table.Spec(table.DefaultSpecID).Fields, terms,
		func(f iceberg.PartitionField, term iceberg.PartitionTerm) bool {
			source, _ := table.Source(f.SourceID)
			return term.Transform == f.Transform && columns.FoldName(term.Column) == columns.FoldName(source.Name)
		}) {
		return nil, errRepartitioned
	}
	return table, err
}

// placeFiles sets the partition spec and day partition of data files that were read from a plan's receipts.
func (p *Plan) placeFiles(files []iceberg.DataFile) []iceberg.DataFile {
	for i := range files {
		files[i].SpecID = p.Table.SpecID
		if p.Layout.PartitionBy == ByDay {
			files[i].Values = iceberg.DayTuple(files[i].ReceiptDay)
		}
	}
	return files
}
