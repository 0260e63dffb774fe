package rowfile

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/text/encoding"
)

// The formats. CSV has any delimiter; JSON is an array, or values that span lines.
const (
	CSV       = "csv"
	JSONLines = "jsonl"
	JSON      = "json"
	Parquet   = "parquet"
)

const (
	// pieceBytes and pieceRows keep a piece in a processor's cache while it is decoded.
	pieceBytes = 256 << 10
	pieceRows  = 4096
	// sampleBytes is the start of a text, by which its form is told: some thousand rows.
	sampleBytes = 1 << 20
	// MaxRowBytes bounds the memory that a text without line ends takes. Topics take 1 MiB by default.
	MaxRowBytes = 32 << 20
	// maxNotes keeps the notes about a wide table on one screen.
	maxNotes = 20
)

// Options say what the content does not tell. Each zero value leaves the matter to the content.
type Options struct {
	Fields   []string          // to be picked from each row; a.b is a field of a nested object
	Format   string            // of a text
	Encoding encoding.Encoding // of a text without a byte order mark
	Array    string            // JSON: the field of the outer object that holds the rows
	// Constants are added to each row, unless the rows are exported records.
	Constants []Constant

	// The rest is for CSV.
	Delimiter  byte
	HeaderLine int64           // from 1
	Columns    []string        // names; without HeaderLine the file has no header
	Types      map[string]Type // by column; "" stands for all others
	Decimal    byte            // the decimal mark of numbers that are written for people
	KeepSpaces bool            // around values without quotes
	Escape     Escape
	EmptyRows  EmptyRows
}

// Row is a row of a file. Its bytes are valid until its piece is filled again.
type Row struct {
	// Number grows from row to row and is the same in each reading: the row's first line in CSV and JSON Lines, else
	// its count from 1.
	Number int64
	Text   []byte      // as the file has it; of Parquet, as JSON
	Err    error       // why the row cannot be used; the fields below are then not set
	Value  []byte      // the row as JSON, or the value of Record
	Fields [][]byte    // the texts of Options.Fields; nil is null or missing
	Record *kgo.Record // what the row was before it was exported; nil in other files
}

// Piece is some consecutive rows. The zero value is ready to be filled, and one that was used saves allocations.
type Piece struct {
	rows    []rawRow
	text    []byte // what the rows were cut from
	decoded []byte // what was made of them
	cells   []cell // of one row
	peeked  bool   // Next has not returned it yet
}

// rawRow is a row before it is decoded.
type rawRow struct {
	number int64
	text   []byte
	last   bool // of a text
	err    error
	record *kgo.Record
}

// Len is the number of rows.
func (p *Piece) Len() int { return len(p.rows) }

// Last is the number of the piece's last row.
func (p *Piece) Last() int64 { return p.rows[len(p.rows)-1].number }

// Reader reads one input.
type Reader struct {
	Format   string
	Exported bool // the rows have a Record

	options   Options
	fill      func(*Piece) error // adds a row at least, or fails
	decode    func(p *Piece, raw *rawRow, row *Row) error
	peeked    *Piece
	closers   []io.Closer
	table     *table // nil unless the input is CSV with columns
	constants []constant
	// marksFaults says that the text's encoding has no replacement character, so each one stands for lost bytes.
	marksFaults bool

	mu        sync.Mutex // guards the fields below
	notes     []string
	typeNotes []string // about the types of columns, which Samples may change before the first row is read
	unnoted   int      // notes beyond maxNotes
	doubts    []*doubt
}

// Next fills a piece with the next rows. After the last it returns io.EOF.
func (r *Reader) Next(p *Piece) error {
	if r.peeked != nil {
		*p, r.peeked = *r.peeked, nil
		p.peeked = false
		return nil
	}
	if cap(p.text) > 4*pieceBytes {
		*p = Piece{} // huge rows must not make all pieces huge in time
	}
	p.rows, p.text = p.rows[:0], p.text[:0]
	return r.fill(p)
}

// Peek returns the rows that Next will give.
func (r *Reader) Peek() (*Piece, error) {
	p := new(Piece)
	if err := r.Next(p); err != nil {
		return nil, err
	}
	r.peeked, p.peeked = p, true
	return p, nil
}

// Decode visits the rows of a piece until visit fails. It may run beside Next and itself, for other pieces.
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
		if row.Err == nil && len(r.constants) > 0 {
			r.addConstants(p, row)
		}
		if err := visit(row); err != nil {
			return err
		}
	}
	return nil
}

// Unit is what Row.Number counts.
func (r *Reader) Unit() string {
	if r.Format == CSV || r.Format == JSONLines {
		return "line"
	}
	return "row"
}

// Notes returns what the reader has decided since the last call and its user may not expect.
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

// Close releases the files.
func (r *Reader) Close() {
	for _, closer := range slices.Backward(r.closers) {
		closer.Close()
	}
	r.closers = nil
}
