package parquetfile

import (
	"math"
	"strings"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/table/columns"
)

const (
	// WideLeaves is the number of leaf columns above which a file counts as wide, so that its row count and its buffers
	// per column are limited. It is above the maximum number of inferred columns plus the fixed ones (key, offset and so
	// on).
	WideLeaves = 512
	// wideCells limits the rows times leaf columns of a file with more than WideLeaves columns, to about 16 row groups.
	// Writers and readers keep the footer in memory, and it describes every column of every row group, even if all its
	// values are null.
	wideCells = 16 * rowGroupBytes / cellBytes
	// widePageBytes is the total size of the page buffers of a wide file, divided evenly among its columns.
	widePageBytes = 16 << 20
	// wideChunkBytes is the allocation unit for buffering a column's finished pages in a wide file. parquet-go's default
	// is 32 KiB.
	wideChunkBytes = 2 << 10
)

// MaxRows returns the recommended maximum number of rows for a file with the given number of leaf columns. It returns
// math.MaxInt64 for up to WideLeaves columns.
func MaxRows(leaves int) int64 {
	if leaves <= WideLeaves {
		return math.MaxInt64
	}
	return int64(wideCells / leaves)
}

func wideOptions(schema columns.Schema) []parquet.WriterOption {
	if schema.Leaves() <= WideLeaves {
		return nil
	}
	return []parquet.WriterOption{
		parquet.PageBufferSize(widePageBytes / schema.Leaves()),
		parquet.ColumnPageBuffers(parquet.NewChunkBufferPool(wideChunkBytes)),
	}
}

// hasStats reports whether manifests get statistics for a leaf column. That holds for the first WideLeaves leaves, and
// for the fixed columns "other" and kafka_*.
func hasStats(leaf int, name string) bool {
	return leaf < WideLeaves || name == string(columns.Other) || strings.HasPrefix(name, "kafka_")
}
