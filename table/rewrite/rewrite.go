package rewrite

import (
	"context"
	"slices"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/parquetfile"
)

// shortBytes is the highest average size per value at which a rewritten column keeps its dictionary encoding.
const shortBytes = 16

// openFiles and openBytes limit the files that are opened ahead in a rewrite. A file of up to a quarter of openBytes
// is read whole, which saves a request for each column.
const (
	openFiles = 32
	openBytes = 32 << 20
)

// Rewrite copies the undeleted rows of data files from one partition into new files, in order and with the table's
// current columns. deletes maps each data file's path to its position delete files. The caller must ensure that no
// equality deletes apply.
func (r Rewriter) Rewrite(ctx context.Context, table *iceberg.Table, data []iceberg.DataFile,
	deletes map[string][]iceberg.DataFile,
) ([]iceberg.DataFile, error) {
	return r.Without(ctx, table, data, deletedBy(table, deletes))
}

type omitFunc = func(context.Context, *iceberg.DataFile) (*Positions, error)

func deletedBy(table *iceberg.Table, deletes map[string][]iceberg.DataFile) omitFunc {
	return func(ctx context.Context, file *iceberg.DataFile) (*Positions, error) {
		return Deleted(ctx, table.Storage, file, deletes[file.Path])
	}
}

// Without is like Rewrite, but calls omit, concurrently, to get the rows to drop from each file.
func (r Rewriter) Without(ctx context.Context, table *iceberg.Table, data []iceberg.DataFile,
	omit func(context.Context, *iceberg.DataFile) (*Positions, error),
) ([]iceberg.DataFile, error) {
	if len(data) == 0 {
		return nil, nil
	}
	schema, err := columnsLike(ctx, table, data)
	if err != nil {
		return nil, err
	}
	if r.Repair != nil {
		schema = r.Repair.withFields(table, schema)
	}
	w, err := r.NewWriter(table.Storage, schema)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	err = eachInput(ctx, table, data, schema, omit, func(in input) error {
		if r.Repair != nil {
			return r.Repair.copy(ctx, w, schema, in)
		}
		return w.copy(ctx, in)
	})
	if err != nil {
		return nil, err
	}
	files, err := w.Finish(ctx)
	for i := range files {
		files[i].SetPartition(data[0].Partition())
	}
	return files, err
}

// columnsLike returns the table's columns, set up to be written like the given files. A string or binary column gets
// min/max bounds if any file has them, and dictionary encoding if that is effective in the last file.
func columnsLike(ctx context.Context, table *iceberg.Table, data []iceberg.DataFile) (columns.Schema, error) {
	schema, err := columnsOf(table)
	if err != nil {
		return nil, err
	}
	last, err := Open(ctx, table.Storage, &data[len(data)-1], schema)
	if err != nil {
		return nil, err
	}
	defer last.Close()
	groups := last.file.Metadata().RowGroups
	for _, l := range last.leaves { // l.column points into schema, so this loop updates the result
		if l.column.Type != columns.String && l.column.Type != columns.Binary {
			continue
		}
		l.column.Bounded = slices.ContainsFunc(data, func(f iceberg.DataFile) bool { return f.Lower[l.column.ID] != nil })
		if l.source != nil && !l.missing && len(groups) > 0 {
			chunk := &groups[0].Columns[l.source.Index()].MetaData
			const headerBytes = 256 // page headers, which matter in a small file
			l.column.Short = chunk.DictionaryPageOffset != 0 &&
				chunk.TotalUncompressedSize <= headerBytes+shortBytes*(chunk.NumValues-chunk.Statistics.NullCount)
		}
	}
	return schema, nil
}

// input is an open file of a rewrite. It holds no pages before its first row is read.
type input struct {
	*Reader
	listed  iceberg.DataFile
	omitted *Positions
}

// eachInput opens the data files and visits them in order. It opens upcoming files in the background.
func eachInput(ctx context.Context, table *iceberg.Table, data []iceberg.DataFile, schema columns.Schema,
	omit omitFunc, visit func(input) error,
) error {
	prepare := func(ctx context.Context, file iceberg.DataFile) (in input, err error) {
		in.listed = file
		if in.omitted, err = omit(ctx, &file); err == nil {
			in.Reader, err = open(ctx, table.Storage, &file, schema, openBytes/4)
		}
		return in, err
	}
	window := limit.Window[iceberg.DataFile]{
		Items: openFiles, Bytes: openBytes, Size: func(f iceberg.DataFile) int64 { return f.Size },
	}
	if schema.Leaves() > parquetfile.WideLeaves { // the footers take far more memory than the files' sizes suggest
		window.Items = 2
	}
	for in, err := range limit.Ordered(ctx, window, limit.Each(data), prepare) {
		if err == nil {
			err = visit(in)
			in.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachRow visits the rows that are not omitted.
func (in input) eachRow(ctx context.Context, visit func(row int64) error) error {
	for row := range in.file.NumRows() {
		if row%lotRows == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if in.omitted.Has(row) {
			continue
		}
		if err := visit(row); err != nil {
			return err
		}
	}
	return nil
}

func (w *Writer) copy(ctx context.Context, in input) error {
	return in.eachRow(ctx, func(row int64) error {
		if err := in.Read(row, 0, len(in.leaves), w.Rows); err != nil {
			return err
		}
		return w.EndRow(ctx)
	})
}
