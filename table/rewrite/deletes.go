package rewrite

import (
	"context"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// The leaf column indexes of a position delete file.
const (
	pathLeaf = iota
	positionLeaf
)

// DeleteColumns returns the columns of a position delete file.
func DeleteColumns() columns.Schema {
	return columns.Schema{
		{Name: "file_path", ID: iceberg.PathFieldID, Type: columns.String, Required: true, Short: true},
		{Name: "pos", ID: iceberg.PosFieldID, Type: columns.Long, Required: true},
	}
}

// Positions is a bitmap of row positions in one data file. The zero value is an empty set.
type Positions struct {
	words []uint64
	count int64
}

// Add adds a row.
func (p *Positions) Add(row int64) {
	if missing := int(row/64) + 1 - len(p.words); missing > 0 {
		p.words = append(p.words, make([]uint64, missing)...)
	}
	if !p.Has(row) {
		p.words[row/64] |= 1 << (row % 64)
		p.count++
	}
}

// Has reports whether the set contains row.
func (p *Positions) Has(row int64) bool {
	return row/64 < int64(len(p.words)) && p.words[row/64]&(1<<(row%64)) != 0
}

// Len returns the number of rows.
func (p *Positions) Len() int64 { return p.count }

// Deleted reads the given position delete files, and returns the rows that they delete from the file data.
func Deleted(ctx context.Context, storage *iceberg.Storage, data *iceberg.DataFile, deletes []iceberg.DataFile) (
	*Positions, error,
) {
	deleted := &Positions{}
	for i := range deletes {
		if err := deleted.read(ctx, storage, data, &deletes[i]); err != nil {
			return nil, err
		}
	}
	return deleted, nil
}

func (p *Positions) read(ctx context.Context, storage *iceberg.Storage, data, deletes *iceberg.DataFile) error {
	r, err := Open(ctx, storage, deletes, DeleteColumns())
	if err != nil {
		return err
	}
	defer r.Close()
	for row := range deletes.Rows {
		path, err := r.Scalar(row, pathLeaf)
		if err != nil {
			return err
		}
		if string(path.Bytes) != data.Path {
			continue
		}
		position, err := r.Scalar(row, positionLeaf)
		if err != nil {
			return err
		}
		if !position.Null && position.Number >= 0 && position.Number < data.Rows {
			p.Add(position.Number)
		}
	}
	return nil
}

// WriteDeletes writes position deletes for the given rows of a data file. w must have been created with the schema
// DeleteColumns.
func (w *Writer) WriteDeletes(ctx context.Context, data *iceberg.DataFile, deleted *Positions) (
	[]iceberg.DataFile, error,
) {
	var path uint64
	for row := range data.Rows {
		if !deleted.Has(row) {
			continue
		}
		if w.Rows.Count == 0 {
			path = w.Rows.Keep([]byte(data.Path))
		}
		w.Rows.Put(pathLeaf, columns.Cell{Bits: path})
		w.Rows.Put(positionLeaf, columns.Cell{Bits: uint64(row)})
		if err := w.EndRow(ctx); err != nil {
			return nil, err
		}
	}
	files, err := w.Finish(ctx)
	for i := range files {
		files[i].Content, files[i].ReferencedDataFile = iceberg.PositionDeletes, data.Path
		files[i].SetPartition(data.Partition())
	}
	return files, err
}
