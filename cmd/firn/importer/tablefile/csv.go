package tablefile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"
)

// table is the form of a CSV file.
type table struct {
	dialect
	reader     *Reader
	header     []byte
	columns    []column
	needed     int   // cells of a row: up to the last column with a name
	picked     []int // the column of each of Options.Fields
	unitsLine  int64
	totalIsRow bool // rows in the middle are called "Total", too
	allQuoted  bool // so "" says no more than an empty cell

	mayBePlain bool
	endsText   [256]bool // the bytes that a plain text does not have
}

type column struct {
	name    string
	label   []byte // "name":
	unnamed bool   // left out where it is empty
	kind    Type
	fields  []int       // that are picked from it
	noted   atomic.Bool // that a value is not of the type
}

func (r *Reader) openCSV(start sample, c *cutter) error {
	t := &table{reader: r, dialect: dialect{delimiter: r.options.Delimiter, keepSpaces: r.options.KeepSpaces}}
	if announced := start.announcedDelimiter(); announced != 0 {
		t.delimiter, c.skip = cmp.Or(t.delimiter, announced), 1
	}
	from := max(r.options.HeaderLine, c.skip+1)
	if t.delimiter == 0 {
		t.delimiter = start.delimiter(from)
	}
	c.split, r.decode = t.split, t.decode
	rows := start.rows(t.dialect, from, typeRows)
	names := r.options.Columns
	switch {
	case len(bytes.TrimSpace(start.text)) == 0 && start.whole:
		return nil
	case len(names) > 0 && r.options.HeaderLine == 0:
	case len(rows) == 0:
		return fmt.Errorf("there is no header from line %d on: check its quotes, --delimiter and --header-line", from)
	default:
		at, err := t.chooseHeader(rows)
		if err != nil {
			return err
		}
		if len(names) == 0 {
			for _, cell := range rows[at].cells {
				names = append(names, strings.TrimSpace(string(cell.text)))
			}
		}
		t.header, c.skip, rows = bytes.Clone(rows[at].text), rows[at].line, rows[at+1:]
	}
	if !utf8.ValidString(strings.Join(names, ",")) {
		return fmt.Errorf("the header: %w", errNotUTF8)
	}
	names = t.nameColumns(names)
	for _, field := range r.options.Fields {
		at, err := findColumn(names, field)
		if err != nil {
			return err
		}
		t.picked = append(t.picked, at)
	}
	t.preparePlain()
	return t.settleTypes(names, t.dataRows(rows))
}

func (t *table) chooseHeader(rows []sampleRow) (at int, err error) {
	if t.reader.options.HeaderLine != 0 {
		return 0, nil
	}
	if at, err = findHeader(rows); rows[at].line > 1 {
		t.reader.note(fmt.Sprintf("the header is line %d, and the lines above it are left out; --header-line names another",
			rows[at].line))
	}
	if len(rows[at].cells) == 1 && t.reader.options.Delimiter == 0 {
		t.reader.note(fmt.Sprintf("it has one column, %.60q; if it has more, give --delimiter", rows[at].text))
	}
	return at, err
}

// nameColumns gives each column a name of its own, and returns these.
func (t *table) nameColumns(given []string) []string {
	t.columns = make([]column, len(given))
	names, uses := make([]string, len(given)), map[string]int{}
	for i, base := range given {
		c := &t.columns[i]
		if c.unnamed = base == ""; c.unnamed {
			base = fmt.Sprintf("column_%d", i+1)
		} else {
			t.needed = i + 1
		}
		for c.name = base; uses[c.name] > 0; c.name = fmt.Sprintf("%s_%d", base, uses[base]) {
			uses[base]++
		}
		uses[c.name]++
		names[i], c.label = c.name, append(appendString(nil, []byte(c.name)), ':')
	}
	return names
}

// findColumn prefers the name as it is written to that in another case.
func findColumn(names []string, wanted string) (int, error) {
	at := slices.Index(names, wanted)
	if at < 0 {
		at = slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) })
	}
	if at < 0 {
		return 0, fmt.Errorf("there is no column %q: it has %.500s", wanted, strings.Join(names, ", "))
	}
	return at, nil
}

// dataRows finds out which rows of the sample will be rejected, and returns the others.
func (t *table) dataRows(rows []sampleRow) []sampleRow {
	if len(rows) == 0 {
		return nil
	}
	if isUnits(rows) {
		t.unitsLine = rows[0].line
	}
	t.totalIsRow = slices.ContainsFunc(rows[:len(rows)-1], func(row sampleRow) bool { return isTotal(row.cells) })
	rows = slices.DeleteFunc(rows, func(row sampleRow) bool {
		return t.check(&rawRow{number: row.line, text: row.text, last: true}, row.cells) != nil
	})
	t.allQuoted = !slices.ContainsFunc(rows, func(row sampleRow) bool {
		return slices.ContainsFunc(row.cells, func(c cell) bool { return !c.quoted })
	})
	return rows
}

// check tells why a row is not one of the table.
func (t *table) check(raw *rawRow, cells []cell) error {
	extra := cells[min(len(cells), len(t.columns)):]
	switch {
	case !utf8.Valid(raw.text):
		return errNotUTF8
	case len(cells) < t.needed || slices.ContainsFunc(extra, func(c cell) bool { return len(c.text) > 0 }):
		return fmt.Errorf("the table has %d columns, and this row has %d (delimiter %q)",
			len(t.columns), len(cells), t.delimiter)
	case raw.number == t.unitsLine:
		return errors.New("it looks like a row of units")
	case raw.last && !t.totalIsRow && isTotal(cells):
		return errors.New("it looks like a row of totals")
	case len(cells) > 1 && bytes.Equal(raw.text, t.header):
		return errors.New("it repeats the header")
	}
	return nil
}

func (t *table) decodeAny(p *Piece, raw *rawRow, row *Row) error {
	t.cut(p, raw.text)
	if err := t.check(raw, p.cells); err != nil {
		return err
	}
	cells := p.cells[:min(len(p.cells), len(t.columns))]
	start := len(p.decoded)
	p.decoded = append(p.decoded, '{')
	out := p.decoded
	for i, cell := range cells {
		c := &t.columns[i]
		if c.unnamed && len(cell.text) == 0 {
			continue
		}
		switch out = append(out, c.label...); {
		case t.isNull(c, cell):
			out = append(out, "null"...)
		case c.kind != Text:
			out = t.appendTyped(out, c, cell.text, raw.number)
		default:
			out = appendString(out, cell.text)
		}
		out = append(out, ',')
	}
	p.decoded = closeList(out, '}')
	row.Value = p.decoded[start:]
	for i, at := range t.picked {
		if at < len(cells) && !t.isNull(&t.columns[at], cells[at]) {
			row.Fields[i] = cells[at].text
		}
	}
	return nil
}

// isNull knows \N from the dumps of databases.
func (t *table) isNull(c *column, value cell) bool {
	if len(value.text) == 0 {
		return !value.quoted || t.allQuoted || c.kind != Text
	}
	return string(value.text) == `\N` && !value.quoted
}
