package rowfile

import (
	"bytes"
	"fmt"
	"slices"
)

const (
	// shapeRows is the number of rows sampled to detect the delimiter and header. It is large enough for data rows to
	// outnumber any title lines above the header.
	shapeRows = 200
	// typeRows is the number of rows sampled to infer column types.
	typeRows = 10_000
)

// sampleRow is a row from the start of a table.
type sampleRow struct {
	line  int64
	text  []byte
	cells []cell
}

// rows returns up to limit well-formed rows, starting at line from.
func (s sample) rows(d dialect, from int64, limit int) []sampleRow {
	var rows []sampleRow
	var p Piece
	for text, line := s.text, int64(1); len(text) > 0 && len(rows) < limit; {
		next := d.split(text, s.whole)
		if next.size == 0 {
			break
		}
		if len(next.row) > 0 && next.err == nil && line >= from {
			d.cut(&p, next.row)
			rows = append(rows, sampleRow{line: line, text: next.row, cells: slices.Clone(p.cells)})
		}
		text, line = text[next.size:], line+next.count
	}
	return rows
}

// announcedDelimiter returns the delimiter declared by an Excel-style first line such as "sep=;", or 0 if there is
// none.
func (s sample) announcedDelimiter() byte {
	line := bytes.Trim(s.text[:lineEnd(s.text, 0, true)], "\"\r\n")
	if rest, found := bytes.CutPrefix(line, []byte("sep=")); found && len(rest) == 1 {
		return rest[0]
	}
	return 0
}

// delimiter detects the delimiter: the one that gives the most rows of equal width. Ties go to the greater width.
func (s sample) delimiter(from int64, options *Options) byte {
	best, bestWidth, bestCount := byte(','), 0, 0
	for _, delimiter := range []byte("\t;|,\x01") { // \x01 is Hive's delimiter
		if bytes.IndexByte(s.text, delimiter) < 0 {
			continue
		}
		rows := s.rows(s.dialect(delimiter, options), from, shapeRows)
		width, count := usualWidth(rows)
		if width > 1 && (count > bestCount || count == bestCount && width > bestWidth) {
			best, bestWidth, bestCount = delimiter, width, count
		}
	}
	return best
}

// usualWidth returns the most common number of cells per row, and how many rows have it. It ignores single-cell title
// rows above the table.
func usualWidth(rows []sampleRow) (width, count int) {
	first := slices.IndexFunc(rows, func(row sampleRow) bool { return len(row.cells) > 1 })
	if first > 0 && first < len(rows)-1 {
		rows = rows[first:]
	}
	counts := map[int]int{}
	for _, row := range rows {
		counts[len(row.cells)]++
		if counts[len(row.cells)] > count {
			width, count = len(row.cells), counts[len(row.cells)]
		}
	}
	return width, count
}

// filled counts the non-empty cells. An empty first cell counts if the second is filled, because pandas and R leave
// the index column unnamed.
func (r sampleRow) filled() (count int) {
	for i, cell := range r.cells {
		if len(cell.text) > 0 || i == 0 && len(r.cells) > 1 && len(r.cells[1].text) > 0 {
			count++
		}
	}
	return count
}

func (r sampleRow) allQuoted() bool {
	return !slices.ContainsFunc(r.cells, func(c cell) bool { return !c.quoted })
}

// hasData reports whether any cell is a number or a date, which is unlikely in a header.
func (r sampleRow) hasData() bool {
	return slices.ContainsFunc(r.cells, func(c cell) bool { return isData(c.text) })
}

func isData(text []byte) bool {
	return bytes.ContainsAny(text, "0123456789") && len(bytes.TrimLeft(text, "0123456789+-.,:/ TZ")) == 0 &&
		text[0] <= '9'
}

// findHeader returns the index of the row that names the columns. It skips titles, comments and column group headings,
// which it recognizes by their having fewer non-empty cells.
func findHeader(rows []sampleRow) (int, error) {
	rows = rows[:min(len(rows), shapeRows)]
	width, _ := usualWidth(rows)
	full := 0
	for _, row := range rows {
		if len(row.cells) == width {
			full = max(full, row.filled())
		}
	}
	at := max(0, slices.IndexFunc(rows, func(row sampleRow) bool {
		return 2*row.filled() > full && (row.text[0] != '#' || len(row.cells) == width)
	}))
	complete := at + max(0, slices.IndexFunc(rows[at:], func(row sampleRow) bool {
		return len(row.cells) == width && row.filled() == full && row.text[0] != '#'
	}))
	if !rows[complete].hasData() && complete+1 < len(rows) && rows[complete+1].hasData() {
		at = complete
	}
	if header := rows[at]; header.hasData() {
		return 0, fmt.Errorf("line %d (%.60q) looks like data, not a header: name the columns with --columns A,B,…, "+
			"specify the header's line, as in --header-line %[1]d, or take each line as a value with --input-format lines",
			header.line, header.text)
	}
	return at, nil
}

// isTotal reports whether a row starts like a row of totals.
func isTotal(cells []cell) bool {
	label := bytes.TrimSuffix(cells[0].text, []byte(":"))
	return len(cells) > 1 && slices.ContainsFunc([]string{"total", "totals", "grand total", "sum", "summe", "gesamt"},
		func(word string) bool { return bytes.EqualFold(label, []byte(word)) })
}

// isUnits reports whether the first row looks like a row of units: it has symbols or words above numeric columns, and
// its other cells are empty, missing, or start with "(", "[" or "-".
func isUnits(rows []sampleRow) bool {
	if len(rows) < 2 || rows[0].hasData() {
		return false
	}
	units := 0
	for i, unit := range rows[0].cells {
		switch {
		case len(unit.text) == 0 || isMissing(unit.text):
		case i < len(rows[1].cells) && isNumber(rows[1].cells[i].text):
			units++
		case bytes.IndexByte([]byte("([-"), unit.text[0]) < 0:
			return false
		}
	}
	return units > 0 && len(rows[0].cells) > 1
}
