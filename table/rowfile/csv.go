package rowfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/firnlog/firn/table/columns"
)

// table holds the dialect and columns of a CSV file.
type table struct {
	dialect
	reader     *Reader
	header     []byte
	columns    []column
	needed     int   // minimum cells per row: up to the last named column
	picked     []int // the column index for each of Options.Fields, or noColumn
	unitsLine  int64
	totalIsRow bool // true if other rows also start with a word like "Total", so that such a last row is data
	proseFirst bool // true if the first cell of a sampled row has several words
	allQuoted  bool // true if every sampled cell is quoted; a quoted empty cell is then null

	sample tableSample // this file's own sample, without the other files in Samples
	// True if numbers such as 1.500 are read as fractions only because the sample had no decimal comma.
	watchCommas     bool
	commas, escapes doubt
	quotes          doubt // counts needlessly quoted cells, whose quotes may be data

	mayBePlain bool
	endsText   [256]bool // bytes that end a text cell in decodePlain
}

type column struct {
	name        string
	label       []byte // JSON prefix: "name":
	unnamed     bool   // has no header name; omitted from rows where it is empty
	keepsEmpty  bool   // see Declared
	given, kind Type
	fields      []int // indexes of the Options.Fields that select it

	// An example for warnings: the first sampled value that is not missing, a number, a boolean or all digits, with its
	// line number.
	odd         string
	noThousands bool // true if numbers such as 1.500 stay text, because the point may separate thousands
	misfits     doubt
}

// noColumn is the column index of a field that comes from a directory name (a Constant) rather than from the file.
const noColumn = -1

func (r *Reader) openCSV(start sample, c *cutter) error {
	delimiter := r.options.Delimiter
	if announced := start.announcedDelimiter(); announced != 0 {
		delimiter, c.skip = cmp.Or(delimiter, announced), 1
	}
	from := max(r.options.HeaderLine, c.skip+1)
	if delimiter == 0 {
		delimiter = start.delimiter(from, &r.options)
	}
	t := &table{reader: r, dialect: start.dialect(delimiter, &r.options), allQuoted: true}
	c.split, r.decode = t.split, t.decode
	c.advice = "; if that line is a footer, end it with a line break, or use --layout plain"
	rows := start.rows(t.dialect, from, typeRows)
	names := r.options.Columns
	switch {
	case len(bytes.TrimSpace(start.text)) == 0 && start.whole:
		return nil
	case len(names) > 0 && r.options.HeaderLine == 0:
	case len(rows) == 0 && r.options.Format == "" && r.claimed() != CSV:
		return unknownFormat(fmt.Sprintf("it starts with %.60q, which is neither JSON nor a header", start.text))
	case len(rows) == 0:
		return fmt.Errorf("no header found at or after line %d: check its quotes, --delimiter and --header-line", from)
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
		t.allQuoted = rows[at].allQuoted()
		t.header, c.skip, rows = bytes.Clone(rows[at].text), rows[at].line, rows[at+1:]
	}
	if len(names) > maxColumns {
		return fmt.Errorf("the header has more than %d columns: check --delimiter and the line endings", maxColumns)
	}
	if !utf8.ValidString(strings.Join(names, ",")) {
		return fmt.Errorf("the header: %w", errNotUTF8)
	}
	names = t.nameColumns(names)
	for i := range t.columns {
		c.growth += len(t.columns[i].label)
	}
	for _, field := range r.options.Fields {
		at, err := t.findColumn(names, field)
		if err != nil {
			return err
		}
		t.picked = append(t.picked, at)
	}
	t.preparePlain()
	t.watchQuotes()
	r.table, c.split, t.escapes.reason = t, t.splitRows(c.skip), t.escapeAdvice(rows)
	return t.settleTypes(names, t.dataRows(rows))
}

func (t *table) chooseHeader(rows []sampleRow) (at int, err error) {
	if t.reader.options.HeaderLine != 0 {
		return 0, nil
	}
	if at, err = findHeader(rows); err == nil && t.reader.options.Format == "" {
		err = t.checkHeader(rows[at:])
	}
	if rows[at].line > 1 {
		t.reader.note(fmt.Sprintf("the header is line %d, and the lines above it are skipped; choose another with "+
			"--header-line",
			rows[at].line))
	}
	if len(rows[at].cells) == 1 && t.reader.options.Delimiter == 0 {
		t.reader.note(fmt.Sprintf("it has one column, %.60q; if it has more, use --delimiter", rows[at].text))
	}
	return at, err
}

// nameColumns gives each column a unique name, and returns the names.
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
		names[i], c.label = c.name, append(columns.AppendString(nil, []byte(c.name)), ':')
		c.misfits.column = c.name
		c.misfits.reason = fmt.Sprintf("values that do not match the type of column %q stay text; see --types and --decimal",
			c.name)
	}
	return names
}

// findColumn returns the index of wanted in names, preferring an exact match to a case-insensitive one. If only a
// Constant has that name, it returns noColumn.
func (t *table) findColumn(names []string, wanted string) (int, error) {
	at := slices.Index(names, wanted)
	if at < 0 {
		at = slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) })
	}
	if at == noColumn && !t.reader.options.hasConstant(wanted) {
		return 0, fmt.Errorf("column %q does not exist: the columns are %.500s", wanted, strings.Join(names, ", "))
	}
	return at, nil
}

// dataRows returns the sampled rows that hold valid data. It also sets unitsLine, totalIsRow, proseFirst and allQuoted
// from the sample.
func (t *table) dataRows(rows []sampleRow) []sampleRow {
	if len(rows) == 0 {
		t.allQuoted = false
		return nil
	}
	if isUnits(rows) {
		t.unitsLine = rows[0].line
	}
	t.totalIsRow = slices.ContainsFunc(rows[:len(rows)-1], func(row sampleRow) bool { return isTotal(row.cells) })
	rows = slices.DeleteFunc(rows, func(row sampleRow) bool {
		return t.check(&rawRow{number: row.line, text: row.text, last: true}, row.cells) != nil
	})
	t.proseFirst = slices.ContainsFunc(rows, func(row sampleRow) bool { return isProse(row.cells[0].text) })
	t.allQuoted = t.allQuoted && t.escape != EscapePostgres &&
		!slices.ContainsFunc(rows, func(row sampleRow) bool { return !row.allQuoted() })
	return rows
}

// check returns an error if a row is malformed or is not data, such as a repeated header or a row of totals.
func (t *table) check(raw *rawRow, cells []cell) error {
	extra := cells[min(len(cells), len(t.columns)):]
	switch {
	case !utf8.Valid(raw.text),
		t.escape == EscapePostgres && slices.ContainsFunc(cells, func(c cell) bool { return !utf8.Valid(c.text) }):
		return errNotUTF8
	case len(cells) < t.needed || slices.ContainsFunc(extra, func(c cell) bool { return len(c.text) > 0 }):
		var hint string
		if t.escapes.reason != "" && bytes.IndexByte(raw.text, '\\') >= 0 {
			hint = "; " + t.escapes.reason
		}
		return fmt.Errorf("the table has %d columns, but this row has %d (delimiter %q)%s",
			len(t.columns), len(cells), t.delimiter, hint)
	case raw.number == t.unitsLine:
		return errors.New("it looks like a row of units")
	case raw.last && !t.totalIsRow && isTotal(cells):
		return errors.New("it looks like a row of totals")
	case len(cells) > 1 && bytes.Equal(raw.text, t.header):
		return errors.New("it repeats the header")
	}
	return nil
}

// isCutOff reports whether last, which was split from text at the end of the input, is the beginning of a row. It has
// no line ending then, and lacks a closing quote or some cells. A footer such as "Source: census" can look the same, so
// the first cell must also resemble those of the data.
func (t *table) isCutOff(text []byte, last cut) bool {
	if t.reader.options.RejectCutRow || len(last.row) == 0 || text[len(text)-1] == '\n' || text[len(text)-1] == '\r' {
		return false
	}
	if last.err != nil {
		return bytes.Count(last.row, []byte(`"`))%2 == 1
	}
	var p Piece
	t.cut(&p, last.row)
	switch first := p.cells[0].text; {
	case len(p.cells) >= t.needed || isTotal(p.cells):
		return false
	case t.columns[0].kind == Number:
		return len(first) == 0 || isMissing(first) || !bytes.ContainsFunc(first, unicode.IsLetter)
	case isProse(first):
		return t.proseFirst && len(p.cells) > 1
	}
	return true
}

func isProse(text []byte) bool {
	return bytes.IndexByte(text, ' ') >= 0 && bytes.ContainsFunc(text, unicode.IsLetter)
}

func (t *table) decodeAny(p *Piece, raw *rawRow, row *Row) error {
	t.cut(p, raw.text)
	if err := t.check(raw, p.cells); err != nil {
		return err
	}
	t.countEscapes(p, raw)
	t.countQuotes(p, raw)
	t.countCommas(p, raw)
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
			out = t.appendTyped(out, p, c, cell.text, raw.number)
		default:
			out = columns.AppendString(out, cell.text)
		}
		out = append(out, ',')
	}
	p.decoded = columns.CloseList(out, '}')
	row.Value = p.decoded[start:]
	for i, at := range t.picked {
		if at != noColumn && at < len(cells) && !t.isNull(&t.columns[at], cells[at]) {
			row.Fields[i] = cells[at].text
		}
	}
	return nil
}

// isNull reports whether a cell is null. That includes an unquoted \N, as in database dumps.
func (t *table) isNull(c *column, value cell) bool {
	if len(value.text) == 0 {
		return (!value.quoted || t.allQuoted) && !c.keepsEmpty || c.kind != Text
	}
	return string(value.text) == `\N` && !value.quoted
}
