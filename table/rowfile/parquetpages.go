package rowfile

import (
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/format"
)

// readRows reads a row group with the checksums of all its pages. The library's own reader starts with a seek past the
// dictionary page, and loads that page later without verifying its checksum.
func readRows(group parquet.RowGroup) parquet.RowReadSeekCloser {
	var chunks []parquet.ColumnChunk
	for _, chunk := range group.ColumnChunks() {
		chunks = append(chunks, sequentialChunk{chunk})
	}
	return parquet.NewColumnChunkRowReader(chunks)
}

type sequentialChunk struct{ parquet.ColumnChunk }

// Pages implements parquet.ColumnChunk.
func (c sequentialChunk) Pages() parquet.Pages { return sequentialPages{c.ColumnChunk.Pages()} }

type sequentialPages struct{ parquet.Pages }

// SeekToRow ignores the only seek, which is to row 0 before the first read.
func (sequentialPages) SeekToRow(int64) error { return nil }

// codecs are the library's, and also accept a page of nulls for which the writer has stored no compressed bytes.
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
