package rowfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/text/encoding"

	"github.com/firnlog/firn/internal/schema"
)

// The input formats. CSV may use any delimiter. JSON is an array, or a sequence of values that may span lines.
const (
	CSV       = "csv"
	JSONLines = "jsonl"
	JSON      = "json"
	Lines     = "lines" // each line of a text is a value; never detected
	Parquet   = "parquet"
	Avro      = "avro"
	Bytes     = "bytes" // a value of any bytes in each line; only from OpenSink
)

const (
	// pieceBytes and pieceRows limit the size of a Piece, so that it stays in the CPU cache while it is decoded.
	pieceBytes = 256 << 10
	pieceRows  = 4096
	// pieceGrowth limits what the names of columns, which each row repeats, add to a Piece.
	pieceGrowth = 4 << 20
	// sampleBytes is how much of a text is used to detect its format: a few thousand rows.
	sampleBytes = 1 << 20
	// MaxRowBytes limits the size of a row, and thus the memory used for text without line breaks. It is well above the
	// roughly 1 MiB that topics accept by default.
	MaxRowBytes = 32 << 20
	// maxEmptyLines limits the consecutive lines without content, of which a small compressed file can have billions. It
	// is twice the rows of a spreadsheet.
	maxEmptyLines = 2 << 20
	// maxNotes limits the warnings that one call of Notes returns, so that they fit on a screen even for a wide table.
	maxNotes = 20
)

// Options control how an input is read. The format, delimiter, header and column types are detected from the content
// unless they are set.
type Options struct {
	Fields   []string          // the fields to extract from each row; a.b is a field of a nested object
	Format   string            // CSV, JSONLines, JSON or Lines
	Name     string            // of the file; its extension is evidence if the content fits several formats
	Encoding encoding.Encoding // the encoding of a text without a byte order mark
	Array    string            // JSON: the field of the outer object that holds the rows
	// Constants are added to each row, unless the rows are exported records.
	Constants []Constant
	Dumps     Dumps
	// RejectCutRow makes a bad row of a last JSON or CSV row that is cut off. Otherwise the file counts as truncated.
	RejectCutRow bool
	// LocateBinary sets Row.Binary.
	LocateBinary bool
	// Cache should be the same for all files of an import. If it is nil, the Reader shares nothing.
	Cache *Cache

	// These fields, and Columns, apply to OpenSink.
	Sink      *SinkLayout
	Base64    []string // the parts that the sink has encoded: key, value and headers; nil if that is unknown
	Separator []byte   // ends each value in a file of bytes; nil for a line feed outside indented JSON
	// SinkRows is Envelopes or BareValues. If it is empty, the first rows must show which they are.
	SinkRows string
	// EmptyValues is Tombstones or KeepEmpty. If it is empty, a value that may be either ends the input with an error.
	EmptyValues string

	// The remaining fields apply only to CSV.
	Delimiter  byte
	HeaderLine int64               // the header's line number, counted from 1
	Columns    []string            // the column names; if set without HeaderLine, the file is taken to have no header
	Types      map[string]Type     // types by column name; the key "" sets the default
	Declared   map[string]Declared // by column name; Types has precedence, and a file need not have these columns
	Decimal    byte                // the decimal mark of locale-formatted numbers; 0 accepts only JSON numbers
	KeepSpaces bool                // keep the spaces around unquoted values
	Escape     Escape
	EmptyRows  EmptyRows
}

// Row is a row of a file. Its byte slices are valid until its Piece is refilled or decoded again.
type Row struct {
	// Number identifies the row across runs: its first line in CSV and JSON Lines, and otherwise its index from 1.
	Number int64
	Text   []byte      // the raw row; JSON for Parquet and Avro
	Err    error       // why the row cannot be used; if set, ignore the fields below
	Value  []byte      // the row as JSON, or the value of Record
	Fields [][]byte    // the row's value for each of Options.Fields, as text; nil if it is null or missing
	Record *kgo.Record // the original record; nil unless Reader.Exported is true
	Binary RowBinary
}

// Piece holds consecutive rows. The zero value is ready to use, and reusing a Piece saves allocations.
type Piece struct {
	rows    []rawRow
	text    []byte // the raw input of the rows
	decoded []byte // the decoded output
	cells   []cell // the cells of the current row
	peeked  bool   // true if Peek has returned the piece, but Next has not yet
}

// rawRow is a row before it is decoded.
type rawRow struct {
	number int64
	text   []byte
	last   bool // the final row of a text input
	base64 bool // text is a JSON string that stands for Avro bytes
	err    error
	record *kgo.Record
	binary [][]byte // by Options.Fields, the content of those that are Avro bytes; nil if none is
	// binaryHeaders says which headers of a sink's envelope have the type bytes. Its last element applies to the rest.
	binaryHeaders []bool
	// With Options.LocateBinary, these show the Base64 in text, and in the key from a sink's .keys file.
	shape, keyShape *schema.Binary
}

// Len returns the number of rows in p.
func (p *Piece) Len() int { return len(p.rows) }

// Last returns the Row.Number of the last row in p.
func (p *Piece) Last() int64 { return p.rows[len(p.rows)-1].number }

// EndsText reports whether p is known to have the last row of a text input.
func (p *Piece) EndsText() bool { return p.rows[len(p.rows)-1].last }

// Reader reads the rows of one input.
type Reader struct {
	Format   string
	Exported bool // true if the input holds exported Kafka records, so that Row.Record is set
	Dump     bool // true if the input is read as a dump or as a sink's envelopes; Row.Record may have a topic

	options   Options
	size      int                // of the input, up to sampleBytes; 0 if it is unknown
	fill      func(*Piece) error // adds at least one row, or fails
	decode    func(p *Piece, raw *rawRow, row *Row) error
	verify    func() error // checks a compressed input to its end, once; nil if there is no need
	peeked    *Piece
	begun     bool        // Next has been called
	sink      *sinkFormat // set for a file of the S3 sink
	closers   []io.Closer
	table     *table // the dialect and columns of a CSV input; nil for other formats and for an empty input
	constants []constant
	// marksFaults is true if the input's encoding cannot represent U+FFFD, so that any U+FFFD in the decoded text
	// indicates invalid input bytes.
	marksFaults bool

	// Guards the fields below, except that chooseTypes sets typeNotes without it, before rows are read.
	mu        sync.Mutex
	notes     []string
	typeNotes []string // notes about column types, which Samples may change before the first row is read
	unnoted   int      // the number of notes dropped because of maxNotes
	doubts    []*doubt
}

// Next fills p with the next rows. It returns io.EOF if there are no more. For a compressed input, the first call
// verifies the checksums of the whole file.
func (r *Reader) Next(p *Piece) error {
	if r.verify != nil {
		if err := r.verify(); err != nil {
			return err
		}
	}
	return r.next(p)
}

func (r *Reader) next(p *Piece) error {
	if r.peeked != nil {
		*p, r.peeked = *r.peeked, nil
		p.peeked = false
		return nil
	}
	if cap(p.text) > 4*pieceBytes || !r.begun && cap(p.text) > 2*r.size {
		// Drop oversized buffers, so that reused pieces stay small. Those of another input may be far larger than this one.
		*p = Piece{}
	}
	p.rows, p.text, r.begun = p.rows[:0], p.text[:0], true
	return r.fill(p)
}

// fillWith sets r up to read rows by calling next, which copies one row into a Piece. If next fails, the rows before
// are returned first.
func (r *Reader) fillWith(next func(*Piece) (rawRow, error)) {
	var count int64
	var failed error
	r.fill = func(p *Piece) error {
		for failed == nil && len(p.rows) < pieceRows && len(p.text) < pieceBytes {
			var row rawRow
			if row, failed = next(p); failed == nil {
				count++
				row.number = count
				p.rows = append(p.rows, row)
			}
		}
		switch {
		case len(p.rows) > 0:
			return nil
		case failed == io.EOF:
			return io.EOF
		}
		return fmt.Errorf("after row %d: %w", count, failed)
	}
}

// Peek returns the rows that the next call of Next will return, without consuming them. They are not yet verified.
func (r *Reader) Peek() (*Piece, error) {
	p := new(Piece)
	if err := r.next(p); err != nil {
		return nil, err
	}
	r.peeked, p.peeked = p, true
	return p, nil
}

// Decode visits the rows of a piece until visit fails. Calls for different pieces may run concurrently with each
// other and with Next.
func (r *Reader) Decode(p *Piece, visit func(*Row) error) error {
	p.decoded = p.decoded[:0]
	row := &Row{Fields: make([][]byte, len(r.options.Fields))}
	for i := range p.rows {
		raw := &p.rows[i]
		clear(row.Fields)
		row.Number, row.Text, row.Err, row.Value, row.Record = raw.number, raw.text, raw.err, nil, raw.record
		if r.marksFaults && bytes.Contains(raw.text, []byte(replacement)) {
			row.Err = errEncoding
		}
		if row.Err == nil {
			row.Err = r.decode(p, raw, row)
		}
		if errors.Is(row.Err, errEmptyValue) { // a rejected row could not be sent later in its place
			return fmt.Errorf("%s %d: %w", r.Unit(), row.Number, row.Err)
		}
		if r.options.LocateBinary {
			row.Binary = r.locateBinary(raw)
		}
		if row.Err == nil && len(r.constants) > 0 {
			r.addConstants(p, row)
		}
		if err := visit(row); err != nil {
			return err
		}
	}
	return nil
}

// Unit returns the unit of Row.Number for messages: "line" or "row".
func (r *Reader) Unit() string {
	if r.Format == CSV || r.Format == JSONLines || r.Format == Lines || r.Format == Bytes {
		return "line"
	}
	return "row"
}

// Notes returns the new warnings since the last call, about decisions that may surprise the user.
func (r *Reader) Notes() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	notes := slices.Concat(r.notes, r.typeNotes)
	if more := r.unnoted + max(len(notes)-maxNotes, 0); more > 0 {
		notes = append(notes[:maxNotes], fmt.Sprintf("further notes: %d", more))
	}
	r.notes, r.typeNotes, r.unnoted = nil, nil, 0
	return notes
}

func (r *Reader) note(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.notes) < maxNotes {
		r.notes = append(r.notes, text)
	} else {
		r.unnoted++
	}
}

// Close releases the decompressors and files that the Reader has opened. It does not close the input passed to Open.
func (r *Reader) Close() {
	for _, closer := range slices.Backward(r.closers) {
		closer.Close()
	}
	r.closers = nil
}
