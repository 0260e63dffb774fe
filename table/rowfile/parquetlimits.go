package rowfile

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

const (
	// maxRowValues limits the fields and elements of a row, each of which takes 24 bytes while the row is read.
	maxRowValues = 4 << 20
	// batchValues is about how many values are read at a time, unless one row has more.
	batchValues = 64 << 10
	// A page is decoded at once. Some writers put a whole column into one, so a page may exceed maxPageBytes if it is at
	// most maxPageRatio times its stored size. pageValueBytes estimates what decoding takes for a value and its levels.
	maxPageBytes, maxPageRatio, pageValueBytes = 128 << 20, 100, 10
	// usualPageBytes is well above the 1 MiB at which most writers end a page.
	usualPageBytes = 4 << 20
)

var (
	errManyValues = fmt.Errorf("a row has more than %d fields and elements: split it, or omit its column", maxRowValues)
	errLargeRow   = fmt.Errorf("a row is larger than %d MiB: split it, or omit its largest column", MaxRowBytes>>20)
	errLargePage  = fmt.Errorf("pages would take more than %d MiB, and %d times their stored size: write the file with "+
		"smaller rows or row groups", maxPageBytes>>20, maxPageRatio)
)

// batchRows returns how many rows of a group to read at a time. It fails if the footer shows that a row is too large.
func batchRows(group *format.RowGroup) (int, error) {
	var each int64
	for i := range group.Columns {
		each += min(max(group.Columns[i].MetaData.NumValues, 0)/max(group.NumRows, 1), maxRowValues+1)
	}
	if each > maxRowValues {
		return 0, errManyValues
	}
	return int(min(max(batchValues/max(each, 1), 1), parquetRows)), nil
}

// pageGuard is the source of a column chunk. It ends before the header of a page that is too large, because parquet-go
// allocates whatever a header asks for. The chunk must be read in order.
type pageGuard struct {
	in        io.ReaderAt
	next, end int64 // the positions of the next header and of the chunk's end
	refused   bool  // the reader has reached a page that is too large

	// The columns of a row group each hold a page. inflated is the size of this one's, if it is large and far larger than
	// it is stored, and shared is the sum of those.
	inflated int64
	shared   *int64
}

// admit reports whether a page, which replaces the column's previous one, may be decoded.
func (g *pageGuard) admit(header *format.PageHeader) bool {
	*g.shared -= g.inflated
	if g.inflated = int64(header.UncompressedPageSize); g.inflated <= max(usualPageBytes,
		maxPageRatio*int64(header.CompressedPageSize)) {
		g.inflated = 0
	}
	*g.shared += g.inflated
	return *g.shared <= maxPageBytes && !isTooLarge(header)
}

// ReadAt implements io.ReaderAt.
func (g *pageGuard) ReadAt(p []byte, position int64) (int, error) {
	n, err := g.in.ReadAt(p, position)
	for after := position + int64(n); g.next >= position && g.next < after; {
		known, rest := p[g.next-position:n], io.NewSectionReader(g.in, after, g.end-after)
		header, size, invalid := readPageHeader(io.MultiReader(bytes.NewReader(known), rest))
		switch {
		case invalid != nil || header.CompressedPageSize < 0:
			g.next = math.MaxInt64 // parquet-go reports it
		case !g.admit(&header):
			g.refused = true
			return int(g.next - position), errLargePage
		default:
			g.next += size + int64(header.CompressedPageSize)
		}
	}
	return n, err
}

func readPageHeader(in io.Reader) (header format.PageHeader, size int64, err error) {
	const usualHeader = 128
	counted := &io.LimitedReader{R: in, N: math.MaxInt64}
	buffered := bufio.NewReaderSize(counted, usualHeader)
	err = thrift.NewDecoder(new(thrift.CompactProtocol).NewReader(buffered)).Decode(&header)
	return header, math.MaxInt64 - counted.N - int64(buffered.Buffered()), err
}

func isTooLarge(header *format.PageHeader) bool {
	values := max(header.DataPageHeader.V.NumValues, header.DataPageHeaderV2.V.NumValues,
		header.DictionaryPageHeader.V.NumValues)
	decoded := int64(header.UncompressedPageSize) + pageValueBytes*int64(values)
	return decoded > max(maxPageBytes, maxPageRatio*int64(header.CompressedPageSize))
}

// ReadPage implements parquet.Pages. It fails at a page that is too large, or in which a row gets too long.
func (s *sequentialPages) ReadPage() (parquet.Page, error) {
	page, err := s.Pages.ReadPage()
	if err != nil {
		if s.guard.refused {
			err = errLargePage
		}
		return nil, err
	}
	for _, level := range page.RepetitionLevels() {
		if level == 0 {
			s.rowValues = 0
		}
		s.rowValues++
		if s.rowValues > maxRowValues {
			parquet.Release(page)
			return nil, errManyValues
		}
	}
	return page, nil
}

func chunkStart(stored *format.ColumnChunk) int64 {
	return cmp.Or(stored.MetaData.DictionaryPageOffset, stored.MetaData.DataPageOffset)
}
