package rowfile

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/query/records"
)

// Dumps selects whether the output of `firn consume -f json` and `kcat -J` is read as the records that it describes.
type Dumps int

// The values of Dumps.
const (
	IgnoreDumps  Dumps = iota // a dump is ordinary JSON
	DetectDumps               // an input is a dump if all its sampled rows have a dump's fields
	RequireDumps              // any other input is an error; a row needs no more than a key and a value
)

var (
	errNoDump  = errors.New("it is not a dump of `firn consume -f json` or `kcat -J`")
	errDecoded = errors.New("its key or value was decoded with a schema: dump the stored bytes with " +
		"`firn consume -f json --decode=none`, or encode this dump with `firn produce -f json`")
)

// dumpSample is what the first rows of a JSON text show about its being a dump.
type dumpSample struct {
	rows    int64 // the rows that were examined
	matches int64 // the rows that have a dump's fields
	other   int64 // the number of the first row that is valid JSON without those fields, or 0
}

func (s dumpSample) isDump() bool { return s.matches > 0 && s.other == 0 }

// sampleDump examines rows until one is less like a dump than wanted. It passes over malformed rows.
func (r *Reader) sampleDump(start sample, wanted records.Likeness) (s dumpSample) {
	split := splitJSONLine
	if r.Format == JSON {
		split = new(jsonValues).split
	}
	for text, number := start.text, int64(1); len(text) > 0 && s.other == 0; {
		next := split(text, start.whole)
		if next.size == 0 { // the sample ends within this row, which may be its only one
			next = cut{size: len(text), row: bytes.TrimSpace(text)}
		}
		if len(next.row) > 0 {
			s.rows++
			if likeness, valid := records.DumpLikeness(next.row); likeness >= wanted {
				s.matches++
			} else if valid {
				s.other = number
			}
		}
		text, number = text[next.size:], number+next.count
	}
	return s
}

// detectDump sets r.Dump for a text whose format is known.
func (r *Reader) detectDump(start sample) error {
	if r.Format == CSV || r.options.Array != "" {
		// The dump of an empty topic has no rows.
		r.Dump = r.options.Dumps == RequireDumps && start.whole && len(bytes.TrimSpace(start.text)) == 0
		return nil
	}
	switch r.options.Dumps {
	case DetectDumps:
		r.Dump = r.sampleDump(start, records.LikeDump).isDump()
	case RequireDumps:
		found := r.sampleDump(start, records.LikeEntry)
		if found.other != 0 {
			return fmt.Errorf(`%w: %s %d lacks "key" and "offset", or "value" and "payload"`, errNoDump, r.Unit(),
				found.other)
		}
		r.Dump = found.isDump() || found.rows == 0
	}
	return nil
}

// decodeDump returns the function that converts a row of a dump to its record.
func (r *Reader) decodeDump() func(*Piece, *rawRow, *Row) error {
	fields := newPicker(r.options.Fields)
	return func(_ *Piece, raw *rawRow, row *Row) (err error) {
		if row.Record, err = records.ParseDump(raw.text); err != nil {
			return err
		}
		if records.SchemasOf(row.Record) != (records.Schemas{}) {
			return errDecoded
		}
		return fields.pickInValue(row.Record.Value, row)
	}
}

// Lacks reports whether the row does not have the field with the given name and index, not even as null.
func (row *Row) Lacks(name string, index int) bool {
	if row.Fields[index] != nil {
		return false
	}
	value := bytes.TrimSpace(row.Value)
	return !bytes.HasPrefix(value, []byte("{")) || lookUp(value, []byte(name)) == nil
}

// pickInValue makes value the row's value, and picks the fields from it. All fields of a tombstone are null.
func (p picker) pickInValue(value []byte, row *Row) error {
	row.Value = value
	if value != nil && len(p) > 0 && !p.pick(bytes.TrimSpace(value), row.Fields) {
		return errNoFields
	}
	return nil
}
