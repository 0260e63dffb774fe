package rewrite

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/zstd"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// readBytes is the read buffer size for one column. Open fetches a file of up to this size whole, in one request.
const readBytes = 512 << 10

// Reader reads individual leaf columns of a Parquet file, converting them to a schema that may be newer than the file.
// Unless the file is small, it fetches only the requested leaves and row groups. For each leaf, rows must be read in
// ascending order, each at most once.
type Reader struct {
	path   string
	object object
	file   *parquet.File
	leaves []leaf

	converter columns.Converter
}

// object is an io.ReaderAt for a file in a bucket. It records the first read error, which parquet-go may misreport as
// the end of a column.
type object struct {
	ctx    context.Context
	bucket objectstore.Bucket
	key    string
	whole  *bytes.Reader // nil unless the file is in memory
	err    error
}

// ReadAt implements io.ReaderAt.
func (o *object) ReadAt(dst []byte, position int64) (int, error) {
	if o.whole != nil {
		return o.whole.ReadAt(dst, position)
	}
	n, err := o.bucket.Get(o.ctx, o.key, position, dst)
	o.err = cmp.Or(o.err, err)
	return n, err
}

// Open reads the footer of a Parquet file and returns a Reader for it. The schema must have field ids.
func Open(ctx context.Context, storage *iceberg.Storage, file *iceberg.DataFile, schema columns.Schema) (
	*Reader, error,
) {
	return open(ctx, storage, file, schema, readBytes)
}

// open is like Open, but reads the whole file into memory if its size is at most wholeBytes.
func open(ctx context.Context, storage *iceberg.Storage, file *iceberg.DataFile, schema columns.Schema,
	wholeBytes int64,
) (_ *Reader, err error) {
	r := &Reader{path: file.Path, object: object{ctx: ctx, bucket: storage.Bucket}}
	defer r.explain(&err)
	if !file.Plain() {
		return nil, errors.New("it is not unencrypted Parquet")
	}
	if r.object.key, err = storage.Key(file.Path); err != nil {
		return nil, err
	}
	if file.Size <= wholeBytes {
		data := make([]byte, file.Size)
		if _, err := r.object.ReadAt(data, 0); err != nil {
			return nil, err
		}
		r.object.whole = bytes.NewReader(data)
	}
	// Use a separate zstd codec: the default one shares its decoders across the process, and their channels cannot be used
	// from more than one synctest bubble.
	r.file, err = parquet.OpenFile(&r.object, file.Size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true),
		parquet.SkipMagicBytes(true), parquet.OptimisticRead(true), parquet.ReadBufferSize(readBytes),
		parquet.FileCompressionCodecs(new(zstd.Codec)))
	switch {
	case err != nil:
		return nil, err
	case r.file.NumRows() != file.Rows:
		return nil, fmt.Errorf("it has %d rows, but the table lists %d", r.file.NumRows(), file.Rows)
	case slices.ContainsFunc(r.file.Root().Columns(), func(c *parquet.Column) bool { return c.ID() == 0 }):
		return nil, errors.New("it has no field ids: rewrite it with the engine that added it")
	}
	for i := range schema {
		r.bind(&schema[i], sourceOf(r.file.Root(), &schema[i]), levels{definitions: []uint8{0}})
	}
	return r, nil
}

// explain adds the file's path to *err. It must be deferred, because it also converts a panic to an error: parquet-go
// may panic on corrupt lengths in a file.
func (r *Reader) explain(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("it is corrupt: %v", cause)
	}
	if *err != nil {
		*err = fmt.Errorf("read %s: %w", r.path, cmp.Or(r.object.err, *err))
	}
}

// Close releases the reader's page buffers.
func (r *Reader) Close() {
	for i := range r.leaves {
		r.leaves[i].close()
	}
}

// Has reports whether the file contains the leaf with the given index, in a type that can be read. For a missing
// optional nested leaf, it also returns true if the file has an enclosing struct.
func (r *Reader) Has(index int) bool { return r.leaves[index].source != nil }

// Scalar is the value of a leaf column that is not nested in a list or map.
type Scalar struct {
	Null   bool
	Number int64  // the value of an int, long or timestamp
	Bytes  []byte // the value of a string or binary; valid until the leaf is read again
}

// Scalar reads one row's value of the leaf column with the given index, which must not be nested in a list or map.
func (r *Reader) Scalar(row int64, index int) (_ Scalar, err error) {
	defer r.explain(&err)
	l := &r.leaves[index]
	if l.source == nil {
		return Scalar{Null: true}, l.fault
	}
	if err := r.seek(l, row); err != nil {
		return Scalar{}, err
	}
	value := l.ahead[0]
	l.ahead, l.row = l.ahead[1:], row+1
	switch {
	case value.IsNull():
		return Scalar{Null: true}, nil
	case value.Kind() == parquet.ByteArray:
		return Scalar{Bytes: value.ByteArray()}, nil
	}
	return Scalar{Number: integer(value)}, nil
}

// Read appends one row's cells for the leaf columns [first, end) to rows, which must have the Reader's schema. It does
// not change rows.Count.
func (r *Reader) Read(row int64, first, end int, rows *columns.Rows) (err error) {
	defer r.explain(&err)
	for index := first; index < end; index++ {
		l := &r.leaves[index]
		if l.source == nil {
			rows.Put(index, columns.Cell{})
			if l.fault != nil {
				return l.fault
			}
			continue
		}
		if err := r.seek(l, row); err != nil {
			return err
		}
		for more := true; more; {
			if err := l.put(rows, index, l.ahead[0], &r.converter); err != nil {
				return err
			}
			if more, err = r.step(l); err != nil {
				return err
			}
		}
	}
	return nil
}

// step consumes a value, and reports whether its row has another.
func (r *Reader) step(l *leaf) (more bool, err error) {
	l.ahead = l.ahead[1:]
	if l.repeated {
		if err := l.fill(0); err != nil && (!errors.Is(err, io.EOF) || r.object.err != nil) {
			return false, err
		}
		if len(l.ahead) > 0 && l.ahead[0].RepetitionLevel() > 0 {
			return true, nil
		}
	}
	l.row++
	return false, nil
}

// seek advances l to the first value of row.
func (r *Reader) seek(l *leaf, row int64) error {
	for row >= l.groupEnd {
		l.close()
		l.row, l.groupEnd = l.groupEnd, l.groupEnd+r.file.RowGroups()[l.groups].NumRows()
		l.groups++
	}
	if l.pages == nil {
		l.pages = r.file.RowGroups()[l.groups-1].ColumnChunks()[l.source.Index()].Pages()
	}
	for {
		if err := l.fill(row); err != nil {
			return fmt.Errorf("column %s ends before row %d: %w", l.source.Name(), row, err)
		}
		if l.row >= row {
			return nil
		}
		if _, err := r.step(l); err != nil {
			return err
		}
	}
}
