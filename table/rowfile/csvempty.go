package rowfile

import (
	"bytes"
	"fmt"
)

// EmptyRows selects whether a CSV row whose cells are all empty becomes a record. The zero value keeps such rows in a
// single-column file or with EscapePostgres, and skips them otherwise.
type EmptyRows string

// The values of EmptyRows.
const (
	KeepEmptyRows EmptyRows = "keep"
	SkipEmptyRows EmptyRows = "skip"
)

// emptyRows splits CSV into rows and applies the EmptyRows option.
type emptyRows struct {
	table       *table
	keep, guess bool
	doubt       doubt

	headerEnd, line int64 // the line on which the header starts, and the last line consumed
	first, skipped  int64 // the first line and the length of the current run of skipped rows
}

func (t *table) splitRows(headerEnd int64) func(text []byte, whole bool) cut {
	choice := t.reader.options.EmptyRows
	e := &emptyRows{table: t, headerEnd: headerEnd, guess: choice == "" && t.escape != EscapePostgres}
	e.keep = choice == KeepEmptyRows || choice == "" && (t.escape == EscapePostgres || len(t.columns) == 1)
	e.doubt.reason = "a row whose cells are all empty produces no record; use --empty-rows keep or --empty-rows skip"
	if e.keep {
		e.doubt.reason = "in a table with one column, an empty line is a row with null; use --empty-rows keep or " +
			"--empty-rows skip"
	}
	return e.split
}

func (e *emptyRows) split(text []byte, whole bool) cut {
	next := e.table.split(text, whole)
	line := e.line + 1
	if line > e.headerEnd && next.size == len(text) && e.table.isCutOff(text, next) {
		return cut{}
	}
	e.line += next.count
	if next.size == 0 || line <= e.headerEnd {
		return next
	}
	row := bytes.TrimRight(text[:next.size], "\r\n")
	switch {
	case !e.isEmpty(row):
		// Spreadsheets save empty rows below a table, so only those before another row are reported as a Doubt.
		if e.skipped > 0 && len(next.row) > 0 {
			e.count(e.first, e.skipped)
			e.skipped = 0
		}
	case e.keep:
		next.row, next.keep = row, true
		e.count(line, 1)
	default:
		if next.row, e.skipped = nil, e.skipped+1; e.skipped == 1 {
			e.first = line
		}
	}
	return next
}

// isEmpty reports whether line is a row of empty cells. A blank line counts as such a row only in a single-column file.
func (e *emptyRows) isEmpty(line []byte) bool {
	t, cells := e.table, 1
	for _, c := range line {
		if c == t.delimiter {
			cells++
		} else if c != ' ' || t.escape == EscapePostgres {
			return false
		}
	}
	return cells > 1 || len(t.columns) == 1
}

func (e *emptyRows) count(line, rows int64) {
	if e.guess {
		e.table.reader.count(nil, &e.doubt, rows, func() string { return fmt.Sprintf("line %d", line) })
	}
}
