package rowfile

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/firnlog/firn/internal/schema"
)

var errEncrypted = errors.New("it is an encrypted Parquet file: decrypt it first, with the program that has its keys")

// parquetRows is the most rows that are read at a time. Their pages stay in memory meanwhile.
const parquetRows = 64

// parquetFile is a cursor over the rows of a Parquet file.
type parquetFile struct {
	in       RandomAccess
	root     *node
	exported *exportedColumns // the columns of the Kafka records in an exported file; nil for other files
	groups   []parquet.RowGroup
	stored   []format.RowGroup // the metadata of groups
	schema   []format.SchemaElement
	left     int64 // rows remaining, according to the footer

	rows   parquet.RowReadSeekCloser // reads the current row group
	ended  bool                      // the current row group has no more rows
	buffer []parquet.Row
	ahead  []parquet.Row
	leaves leaves // the current row's values
}

// catchDamage, when deferred, converts a panic into an error. Both parquet-go and the methods of node may panic on
// corrupt lengths or levels in a file. The latter also panic with errLargeRow.
func catchDamage(err *error) {
	if cause := recover(); cause == errLargeRow {
		*err = errLargeRow
	} else if cause != nil {
		*err = fmt.Errorf("the Parquet file is corrupt: %v", cause)
	}
}

func newParquetFile(in RandomAccess) (f *parquetFile, err error) {
	defer catchDamage(&err)
	file, err := parquet.OpenFile(in, in.Size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), codecs())
	if err != nil && strings.Contains(err.Error(), "DecryptionConfig") { // the library has no error value for this
		return nil, errEncrypted
	}
	if err != nil {
		return nil, fmt.Errorf("the Parquet file is truncated or corrupt at its end, byte %d: %w", in.Size(), err)
	}
	f = &parquetFile{root: newNode(file.Root()), groups: file.RowGroups(), left: file.NumRows(), ended: true}
	f.in, f.schema, f.stored = in, file.Metadata().Schema, file.Metadata().RowGroups
	f.root.repeated = false // some writers mark the root as repeated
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
				return fmt.Errorf("the Parquet file is corrupt: %d rows are missing", f.left)
			}
			if len(f.groups) == 0 {
				return io.EOF
			}
			batch, err := batchRows(&f.stored[0])
			if err != nil {
				return err
			}
			f.buffer = f.buffer[:batch]
			f.rows = readRows(f.in, f.groups[0], f.stored[0].Columns)
			f.groups, f.stored = f.groups[1:], f.stored[1:]
		}
		n, err := f.rows.ReadRows(f.buffer)
		if errors.Is(err, parquet.ErrCorrupted) {
			return fmt.Errorf("the Parquet file is corrupt: %w", err)
		}
		f.ended = errors.Is(err, io.EOF) || n == 0
		if err != nil && !errors.Is(err, io.EOF) {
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

// Close closes the reader of the current row group. It does not close the underlying file.
func (f *parquetFile) Close() (err error) {
	if f.rows != nil {
		err, f.rows = f.rows.Close(), nil
	}
	return err
}

// take copies the current row into a piece.
func (f *parquetFile) take(p *Piece) rawRow {
	if f.exported != nil {
		return f.exported.take(p, f.leaves)
	}
	start := len(p.text)
	p.text = f.root.append(p.text, f.leaves)
	return rawRow{text: p.text[start:]}
}

func (r *Reader) openParquet(in RandomAccess) error {
	file, err := newParquetFile(in)
	if err != nil {
		return err
	}
	r.closers = append(r.closers, file)
	if r.sink != nil {
		file.exported = nil
		if r.sink.keys {
			r.options.Fields = []string{"key"} // the sink wraps each key in this field
		}
	}
	binaryHeaders := parquetBinaryHeaders(file.root)
	var shape *schema.Binary
	if r.options.LocateBinary && file.exported == nil {
		shape = file.root.shape()
	}
	r.readParquet(func(p *Piece) (rawRow, error) {
		if err := file.advance(); err != nil {
			return rawRow{}, err
		}
		raw := file.take(p)
		raw.binaryHeaders, raw.shape = binaryHeaders, shape
		return raw, nil
	})
	if r.Exported = file.exported != nil; r.Exported {
		if foreign := file.exported.foreign; len(foreign) > 0 {
			r.note(fmt.Sprintf("it has the columns of exported records, so %.60q are omitted; without the column "+
				"timestampType, whole rows are imported", foreign))
		}
		return nil
	}
	r.countUnknownTypes(file)
	var binary []int // indexes of the Options.Fields that select binary columns, and so are returned as raw bytes
	for i, field := range r.options.Fields {
		if n := file.root.child(field); n != nil && n.binary && !n.repeated {
			binary = append(binary, i)
		}
	}
	fields := newPicker(r.options.Fields)
	r.decode = func(p *Piece, raw *rawRow, row *Row) error {
		err := fields.decodeLine(p, raw, row)
		if err == errNotUTF8 {
			return errors.New("a text column has bytes that are not UTF-8")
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

// countUnknownTypes arranges for the values of columns with an unsupported logical or converted type to be counted as a
// Doubt when they are read.
func (r *Reader) countUnknownTypes(file *parquetFile) {
	leaves := slices.DeleteFunc(slices.Clone(file.schema[1:]), func(e format.SchemaElement) bool {
		return e.NumChildren.V > 0 || !e.Type.Valid
	})
	file.root.eachLeaf("", func(path string, leaf *node) {
		if !leaf.opaque || leaf.firstLeaf >= len(leaves) || annotationOf(&leaves[leaf.firstLeaf]) == "" {
			return
		}
		form, write := "numbers", leaf.write
		if leaf.binary {
			form = "bytes, in base64"
		}
		unknown := &doubt{column: path, reason: fmt.Sprintf("the Parquet type %s is not supported, so values are imported "+
			"as the stored %s; cast the column to text when you write the file",
			annotationOf(&leaves[leaf.firstLeaf]), form)}
		leaf.write = func(dst []byte, value parquet.Value) []byte {
			r.count(nil, unknown, 1, func() string { return fmt.Sprintf("column %q", path) })
			return write(dst, value)
		}
	})
}

// readParquet sets r up to read rows by calling next, which copies one row into a Piece. The rows are decoded as
// exported Kafka records, unless the caller replaces r.decode.
func (r *Reader) readParquet(next func(*Piece) (rawRow, error)) {
	r.Format, r.decode = Parquet, newPicker(r.options.Fields).decodeRecord
	r.fillWith(func(p *Piece) (_ rawRow, err error) {
		defer catchDamage(&err)
		return next(p)
	})
}
