package lake

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Row is a record in a table with firn.export.schema=raw.
type Row struct {
	Offset int64  `parquet:"offset"`
	Key    string `parquet:"key,optional"`
	Value  string `parquet:"value,optional"`
}

// Rows returns the current rows of an append table of one partition, sorted by offset. The table is at an object store
// URL. S3 credentials come from the environment.
func Rows(ctx context.Context, url string) ([]Row, error) {
	all, err := Read[Row](ctx, url)
	slices.SortFunc(all, func(a, b Row) int { return cmp.Compare(a.Offset, b.Offset) })
	return all, err
}

// position is a row of a position delete file.
type position struct {
	Path string `parquet:"file_path"`
	Row  int64  `parquet:"pos"`
}

// Read returns the current rows of a table without equality deletes, in any order.
func Read[T any](ctx context.Context, url string) ([]T, error) {
	handle, err := catalog.Open(ctx, catalog.Options{To: url, Store: objectstore.Dependencies{
		Logger: slog.New(slog.DiscardHandler), FS: vfs.OS(), Rand: rand.New(rand.NewPCG(1, 1)),
	}})
	if err != nil {
		return nil, fmt.Errorf("open the table: %w", err)
	}
	defer func() { _ = handle.Close() }()
	table, err := handle.Load(ctx)
	if err != nil {
		return nil, fmt.Errorf("load the table: %w", err)
	}
	files, err := table.Files(ctx, table.Current())
	if err != nil {
		return nil, fmt.Errorf("list the table's files: %w", err)
	}
	deleted, err := deletedRows(ctx, table.Storage, files)
	if err != nil {
		return nil, err
	}
	var all []T
	for _, file := range files {
		if file.Content != iceberg.Data {
			continue
		}
		rows, err := rowsOf[T](ctx, table.Storage, file)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file.Path, err)
		}
		for i, row := range rows {
			if !deleted[position{Path: file.Path, Row: int64(i)}] {
				all = append(all, row)
			}
		}
	}
	return all, nil
}

func deletedRows(ctx context.Context, storage *iceberg.Storage, files []iceberg.DataFile) (map[position]bool, error) {
	deleted := map[position]bool{}
	for _, file := range files {
		if file.Content == iceberg.Data {
			continue
		}
		positions, err := rowsOf[position](ctx, storage, file)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file.Path, err)
		}
		for _, at := range positions {
			deleted[at] = true
		}
	}
	return deleted, nil
}

func rowsOf[T any](ctx context.Context, storage *iceberg.Storage, file iceberg.DataFile) ([]T, error) {
	if file.Content == iceberg.EqualityDeletes {
		return nil, fmt.Errorf("unsupported file content %v", file.Content)
	}
	key, err := storage.Key(file.Path)
	if err != nil {
		return nil, err
	}
	data, err := storage.Read(ctx, key)
	if err != nil {
		return nil, err
	}
	return parquet.Read[T](bytes.NewReader(data), int64(len(data)))
}
