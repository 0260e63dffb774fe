package rewrite

import (
	"context"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/parquetfile"
	"github.com/firnlog/firn/table/spill"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// lotRows is the maximum number of rows passed to the Parquet writer at a time, small enough to stay in the CPU cache.
	lotRows = 256
	// fileBytes is the target file size, checked after each row group. Query engines prefer about this size.
	fileBytes = 128 << 20
)

// Rewriter holds the settings for writing and rewriting a table's data files.
type Rewriter struct {
	FS          vfs.FS
	Scratch     string // a directory of FS with room for one file
	Compression string
	Prefix      string  // the start of file names; a random UUID follows
	Repair      *Repair // if not nil, moves values out of the column "other" as rows are rewritten
}

// Writer writes rows into new files of a table. It is not for concurrent use.
type Writer struct {
	// Rows buffers the rows to write. Add the cells of one row, and then call EndRow.
	Rows *columns.Rows

	storage *iceberg.Storage
	prefix  string
	parquet *parquetfile.Writer
	file    spill.File
	open    bool
	room    int64 // rows that still fit into the open file
	written []iceberg.DataFile
}

// NewWriter returns a writer for a schema with field ids.
func (r Rewriter) NewWriter(storage *iceberg.Storage, schema columns.Schema) (*Writer, error) {
	parquet, err := parquetfile.NewWriter(schema, r.Compression)
	return &Writer{
		Rows: columns.NewRows(schema, ""), storage: storage, prefix: r.Prefix, parquet: parquet,
		file: spill.File{FS: r.FS, Dir: r.Scratch},
	}, err
}

// EndRow completes the row that was just added to Rows. It may write out the buffered rows and upload a full file.
func (w *Writer) EndRow(ctx context.Context) error {
	w.Rows.Count++
	if w.Rows.Count < lotRows && w.Rows.Size() < parquetfile.LotBytes {
		return nil
	}
	if err := w.writeRows(ctx); err != nil || w.file.Size() < fileBytes && w.room > 0 {
		return err
	}
	return w.endFile(ctx)
}

func (w *Writer) writeRows(ctx context.Context) error {
	if err := ctx.Err(); err != nil || w.Rows.Count == 0 {
		return err
	}
	if !w.open {
		w.open, w.room = true, parquetfile.MaxRows(len(w.Rows.Leaves))
		w.file.Reset()
		w.parquet.Begin(&w.file, nil)
	}
	defer w.Rows.Reset()
	w.room -= int64(w.Rows.Count)
	return w.parquet.Write(w.Rows)
}

func (w *Writer) endFile(ctx context.Context) error {
	if !w.open {
		return nil
	}
	w.open = false
	if err := w.parquet.End(); err != nil {
		return err
	}
	key := "data/" + w.prefix + iceberg.NewUUID() + ".parquet"
	w.written = append(w.written, datafile.Describe(w.parquet.Stats(), w.storage.Path(key), w.file.Size()))
	return w.storage.Bucket.Put(ctx, key, &w.file, w.file.Size(), objectstore.PutOptions{})
}

// Finish uploads the remaining rows, and returns the files written since the previous call.
func (w *Writer) Finish(ctx context.Context) ([]iceberg.DataFile, error) {
	if err := w.writeRows(ctx); err != nil {
		return nil, err
	}
	if err := w.endFile(ctx); err != nil {
		return nil, err
	}
	files := w.written
	w.written = nil
	return files, nil
}

// Close frees the scratch file.
func (w *Writer) Close() { w.file.Close() }
