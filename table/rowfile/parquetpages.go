package rowfile

import (
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/format"
)

// readRows returns a reader of a row group that verifies the checksums of all its pages. parquet-go's own reader starts
// with a seek past the dictionary page, and loads that page later without verifying its checksum.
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

// SeekToRow does nothing. The only seek is to row 0 before the first read, and it would skip the dictionary page's
// checksum.
func (sequentialPages) SeekToRow(int64) error { return nil }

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
