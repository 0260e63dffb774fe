package tablefile

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
)

// parquetRows is how many rows are read at a time. Their pages stay in memory meanwhile.
const parquetRows = 64

// parquetFile is a cursor over the rows of a Parquet file.
type parquetFile struct {
	root     *node
	exported *exportedColumns // nil in other files
	groups   []parquet.RowGroup
	left     int64 // rows, by the footer

	rows   parquet.Rows // of the present group
	ended  bool         // rows has no more
	buffer []parquet.Row
	ahead  []parquet.Row
	leaves leaves // of the present row
}

// catchDamage turns a panic into an error. The library trusts lengths and levels in a file, and so does node.
func catchDamage(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the Parquet file is damaged: %v", cause)
	}
}

func newParquetFile(in *io.SectionReader) (f *parquetFile, err error) {
	defer catchDamage(&err)
	file, err := parquet.OpenFile(in, in.Size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, fmt.Errorf("the Parquet file is cut off or damaged: %w", err)
	}
	f = &parquetFile{root: newNode(file.Root()), groups: file.RowGroups(), left: file.NumRows(), ended: true}
	f.root.repeated = false // as some writers call it
	f.buffer, f.leaves = make([]parquet.Row, parquetRows), make(leaves, f.root.endLeaf)
	f.exported, err = findExportedColumns(f.root, file)
	return f, err
}

// advance moves to the next row, or returns io.EOF.
func (f *parquetFile) advance() error {
	for len(f.ahead) == 0 {
		if f.ended {
			_ = f.Close()
			if len(f.groups) == 0 && f.left > 0 {
				return fmt.Errorf("the Parquet file is damaged: %d rows are missing", f.left)
			}
			if len(f.groups) == 0 {
				return io.EOF
			}
			f.rows, f.groups = f.groups[0].Rows(), f.groups[1:]
		}
		n, err := f.rows.ReadRows(f.buffer)
		if f.ended = errors.Is(err, io.EOF) || n == 0; err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read Parquet: %w", err)
		}
		f.ahead = f.buffer[:n]
	}
	clear(f.leaves)
	for leaf, values := range f.ahead[0].Range {
		f.leaves[leaf] = values
	}
	f.ahead, f.left = f.ahead[1:], f.left-1
	return nil
}

// Close releases the pages.
func (f *parquetFile) Close() (err error) {
	if f.rows != nil {
		err, f.rows = f.rows.Close(), nil
	}
	return err
}

// take copies the present row into a piece.
func (f *parquetFile) take(p *Piece) rawRow {
	if f.exported != nil {
		return f.exported.take(p, f.leaves)
	}
	start := len(p.text)
	p.text = f.root.append(p.text, f.leaves)
	return rawRow{text: p.text[start:]}
}

func (r *Reader) openParquet(in *io.SectionReader) error {
	file, err := newParquetFile(in)
	if err != nil {
		return err
	}
	r.closers = append(r.closers, file)
	r.readParquet(func() (*parquetFile, error) { return file, file.advance() })
	if r.Exported = file.exported != nil; r.Exported {
		if foreign := file.exported.foreign; len(foreign) > 0 {
			r.note(fmt.Sprintf("it has the columns of exported records, so %.60q are left out; without the column "+
				"timestampType, whole rows are imported", foreign))
		}
		return nil
	}
	var binary []int // of the fields; they are picked as their bytes
	for i, field := range r.options.Fields {
		if n := file.root.child(field); n != nil && n.binary && !n.repeated {
			binary = append(binary, i)
		}
	}
	fields := newPicker(r.options.Fields)
	r.decode = func(p *Piece, raw *rawRow, row *Row) error {
		err := fields.decodeLine(p, raw, row)
		if err == errNotUTF8 {
			return errors.New("a column of text has bytes that are not UTF-8")
		}
		for _, i := range binary {
			if err == nil && len(row.Fields[i]) > 0 {
				row.Fields[i], err = base64.StdEncoding.AppendDecode(nil, row.Fields[i])
			}
		}
		return err
	}
	return nil
}

// readParquet has the reader take its rows from the file that next has moved on. They are decoded as exported records.
func (r *Reader) readParquet(next func() (*parquetFile, error)) {
	var count int64
	r.Format, r.decode = Parquet, newPicker(r.options.Fields).decodeRecord
	r.fill = func(p *Piece) (err error) {
		defer catchDamage(&err)
		for len(p.rows) < pieceRows && len(p.text) < pieceBytes {
			file, err := next()
			if err == io.EOF && len(p.rows) > 0 {
				break
			}
			if err != nil {
				return err
			}
			count++
			row := file.take(p)
			row.number = count
			p.rows = append(p.rows, row)
		}
		return nil
	}
}
