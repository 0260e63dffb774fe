package rowfile

import (
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/format"
)

// readRows returns a reader of a row group that verifies the checksums of all its pages. parquet-go's own reader starts
// with a seek past the dictionary page, and loads that page later without verifying its checksum.
func readRows(in RandomAccess, group parquet.RowGroup, stored []format.ColumnChunk) parquet.RowReadSeekCloser {
	var chunks []parquet.ColumnChunk
	sources, shared := chunkSources(in, stored), new(int64)
	for i, chunk := range group.ColumnChunks() {
		start := chunkStart(&stored[i])
		guard := &pageGuard{in: sources[i], next: start, end: start + stored[i].MetaData.TotalCompressedSize, shared: shared}
		chunks = append(chunks, sequentialChunk{chunk.(*parquet.FileColumnChunk), guard})
	}
	return parquet.NewColumnChunkRowReader(chunks)
}

// chunkSources returns a source for each column of a row group, such that they need few reads together. A small group
// is read at once. The columns of a large one read ahead in proportion to their sizes.
func chunkSources(in RandomAccess, stored []format.ColumnChunk) []io.ReaderAt {
	sources, ends := make([]io.ReaderAt, len(stored)), make([]int64, len(stored))
	first, last := in.Size(), int64(0)
	for i := range stored {
		start := chunkStart(&stored[i])
		ends[i] = min(start+stored[i].MetaData.TotalCompressedSize, in.Size())
		first, last = min(first, max(start, 0)), max(last, ends[i])
	}
	var whole io.ReaderAt // the columns are read in the order in which they are stored, so one read serves them all
	if size := last - first; size <= groupReadAhead {
		whole = &readAhead{in: in, end: last, step: int(size)}
	}
	for i := range stored {
		sources[i] = whole
		if whole == nil {
			share := min(float64(stored[i].MetaData.TotalCompressedSize)/float64(last-first), 1)
			sources[i] = &readAhead{in: in, end: ends[i], step: int(share * groupReadAhead)}
		}
	}
	return sources
}

type sequentialChunk struct {
	*parquet.FileColumnChunk
	in *pageGuard
}

// Pages implements parquet.ColumnChunk.
func (c sequentialChunk) Pages() parquet.Pages {
	return &sequentialPages{Pages: c.PagesFrom(c.in), guard: c.in}
}

type sequentialPages struct {
	parquet.Pages
	guard     *pageGuard
	rowValues int // of the last row that has begun
}

// SeekToRow does nothing. The only seek is to row 0 before the first read, and it would skip the dictionary page's
// checksum.
func (*sequentialPages) SeekToRow(int64) error { return nil }

// codecs returns an option that makes parquet-go's codecs accept empty input, which some writers store for a page of
// nulls.
func codecs() parquet.FileOption {
	var all []compress.Codec
	for kind := format.Snappy; kind <= format.Lz4Raw; kind++ {
		all = append(all, emptyPageCodec{parquet.LookupCompressionCodec(kind)})
	}
	return parquet.FileCompressionCodecs(all...)
}

type emptyPageCodec struct{ compress.Codec }

// Decode implements compress.Codec.
func (c emptyPageCodec) Decode(dst, src []byte) ([]byte, error) {
	if len(src) == 0 {
		return dst[:0], nil
	}
	return c.Codec.Decode(dst, src)
}
