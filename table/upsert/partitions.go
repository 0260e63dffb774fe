package upsert

import (
	"bytes"
	"context"

	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/spill"
)

// rowWriter writes encoded rows to data files, grouped by table partition. Rows within a partition keep their order.
type rowWriter struct {
	layout      *layout
	files       *rewrite.Writer
	specID      int
	partitioner *datafile.Partitioner // nil if the table has no partitions
	sorted      *spill.Sorter         // buffers the rows of a partitioned table, to sort them by table partition
}

func (a *attempt) newRowWriter() (_ *rowWriter, err error) {
	w := &rowWriter{layout: &a.layout, specID: a.table.DefaultSpecID, sorted: a.newSorter(4)}
	if w.partitioner, err = datafile.NewPartitioner(a.table.Metadata, w.specID, a.Columns); err != nil {
		return nil, err
	}
	w.files, err = a.Files.NewWriter(a.table.Storage, a.Columns)
	return w, err
}

// Close frees the scratch files.
func (w *rowWriter) Close() {
	w.files.Close()
	w.sorted.Close()
}

func (w *rowWriter) add(ctx context.Context, row []byte) error {
	w.layout.put(w.files.Rows, row)
	if w.partitioner == nil {
		return w.files.EndRow(ctx)
	}
	defer w.files.Rows.Reset()
	return w.sorted.Add(w.partitioner.OfLast(w.files.Rows), row)
}

// Finish stores the remaining rows, and returns all files.
func (w *rowWriter) Finish(ctx context.Context) (files []iceberg.DataFile, _ error) {
	rows, err := w.sorted.Open(ctx)
	if err != nil {
		return nil, err
	}
	var values []byte
	for more := rows.Next(); ; values = append(values[:0], rows.Key...) {
		for ; more && bytes.Equal(rows.Key, values); more = rows.Next() {
			w.layout.put(w.files.Rows, rows.Value)
			if err := w.files.EndRow(ctx); err != nil {
				return nil, err
			}
		}
		written, err := w.files.Finish(ctx)
		if err != nil {
			return nil, err
		}
		for i := range written {
			written[i].SetPartition(iceberg.Partition{SpecID: w.specID, Values: iceberg.Tuple(values)})
		}
		files = append(files, written...)
		if !more {
			return files, rows.Err()
		}
	}
}
