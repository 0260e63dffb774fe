package export

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"iter"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/exclude"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/typed"
)

// Values selects records by their fields and headers. Its functions are called concurrently.
type Values struct {
	// Fields are all paths that the fields have had in the record values.
	Fields []schema.Spelling
	// Enveloped is true if some records are in Kafka Connect's envelope.
	Enveloped bool
	// Former is true if release 0.8 has ordered the erasure, which knew no doubtful values.
	Former bool
	// Judge reports whether a row is erased for a value of one of the fields, or is kept in doubt. hasDecimals says
	// whether text may stand for a decimal.
	Judge func(v term.Value, hasDecimals bool) (erase, doubtful bool)
	// Found reports whether a record matched in the topic, in which case its row is erased whatever its cells are.
	Found func(partition int32, offset, timestampMs int64) bool
	// Kept is the opposite of Found: the record has stayed in the topic, so its row stays whatever its cells are.
	Kept func(partition int32, offset, timestampMs int64) bool
	// FoundAll is false if Found lacks records that the topic had.
	FoundAll bool
	// NewMatcher returns a Matcher for one goroutine.
	NewMatcher func() Matcher
	// Unreached is called, at the end of Erase, with each kind of row that may have been missed.
	Unreached func(rows string)
}

// Matcher reports whether a record is to be erased, and whether it is kept in doubt.
type Matcher func(value []byte, headers iter.Seq2[[]byte, []byte]) (erase, unknown bool, err error)

// ExclusionsOf returns the fields that a table excludes.
func ExclusionsOf(table *iceberg.Table) []string {
	var layout Layout
	_ = json.Unmarshal([]byte(table.Properties[keyLayout]), &layout) // an export reports a damaged layout
	return layout.excludedPaths()
}

func (x *erasing) match(m Matcher, value []byte, headers iter.Seq2[[]byte, []byte]) (bool, error) {
	erase, unknown, err := m(value, headers)
	if unknown {
		x.undecoded.Store(true)
	}
	return erase, err
}

// reportUnreached tells the caller of an erasure by values which rows it could not examine.
func (x *erasing) reportUnreached() {
	if x.Values == nil {
		return
	}
	layout := x.last.Layout
	// A repeated erasure reads no data file, and so cannot know.
	if x.undecoded.Load() || layout.Schema == SchemaRaw && len(x.Values.Fields) > 0 && !x.examined.Load() {
		x.Values.Unreached("rows or dead letters that cannot be decoded or matched with certainty")
	}
	if layout.Schema != SchemaRaw && len(x.Values.Fields) > 0 && (!x.Values.FoundAll || len(x.lost) > 0) {
		x.Values.Unreached("rows that show a listed id in another form")
	}
	excluded := exclude.New(layout.excludedPaths())
	for _, field := range x.Values.Fields {
		for _, path := range tableoption.RowPaths(layout.Schema, layout.Mode, field.Path, x.Values.Enveloped) {
			if excluded.Covers(strings.Join(path, ".")) {
				x.Values.Unreached("rows without the excluded field " + term.Term{Path: path}.Field())
			}
		}
	}
	hasField := func(f fieldFinder) bool { return f.HasColumn }
	if layout.Schema != SchemaRaw && len(x.Values.Fields) > 0 && !x.Values.Former &&
		!slices.ContainsFunc(x.findersIn(x.last.Columns), hasField) {
		x.Values.Unreached("rows that have the ids under other names, since no column has a field of the erasure")
	}
}

// matchesLetter reports whether an erasure by values selects a dead letter.
func (x *erasing) matchesLetter(m Matcher, letter *records.JSON) (bool, error) {
	// An omitted value becomes the name of its encoding, which cannot be decoded.
	bytesOf := func(text *string, encoding string) []byte {
		if text == nil {
			return nil
		}
		if decoded, err := base64.StdEncoding.DecodeString(*text); err == nil && encoding == "base64" {
			return decoded
		}
		return []byte(*text + encoding)
	}
	return x.match(m, bytesOf(letter.Value, letter.ValueEncoding), func(yield func(name, value []byte) bool) {
		for _, h := range letter.Headers {
			if !yield(bytesOf(&h.Key, h.KeyEncoding), bytesOf(h.Value, h.ValueEncoding)) {
				return
			}
		}
	})
}

// rowMatcher matches the rows of one data file with an erasure's Values.
type rowMatcher struct {
	*erasing
	reader  *rewrite.Reader
	rows    *columns.Rows
	matcher Matcher
	finders []fieldFinder
	leaves  []int // the leaf columns to read
	value   int   // the leaf of the raw value, or −1
	names   int   // the leaf of the header names, which that of their values follows
}

type fieldFinder struct {
	*columns.Finder
	test func(term.Value) bool
}

func (x *erasing) newRowMatcher(ctx context.Context, table *iceberg.Table, file *iceberg.DataFile) (
	*rowMatcher, error,
) {
	all, err := rewrite.FieldColumns(table, x.last.Columns)
	if err != nil {
		return nil, err
	}
	m := &rowMatcher{erasing: x, rows: columns.NewRows(all, ""), matcher: x.Values.NewMatcher(), value: -1, names: -1}
	for _, place := range all.Places() {
		if place.Holds == columns.Headers {
			m.names, m.leaves = place.First, append(m.leaves, place.First, place.First+1)
		} else if place.Holds == columns.Value && len(x.Values.Fields) > 0 {
			m.value, m.leaves = place.First, append(m.leaves, place.First)
		}
	}
	m.finders = x.findersIn(all)
	for _, finder := range m.finders {
		m.leaves = append(m.leaves, finder.Leaves...)
	}
	m.leaves = slices.Compact(slices.Sorted(slices.Values(m.leaves)))
	x.examined.Store(true)
	m.reader, err = rewrite.Open(ctx, table.Storage, file, all)
	return m, err
}

// findersIn returns a finder for each place at which typed rows may have a field.
func (x *erasing) findersIn(all columns.Schema) (finders []fieldFinder) {
	inferred := x.last.Layout.Schema == SchemaInfer
	for _, field := range x.Values.Fields {
		search := columns.Search{AsStored: inferred || field.Path[0] == schema.ConnectPayload}
		switch {
		case x.Values.Former:
			search.AsStored, search.BytesInBase64 = true, true
		case inferred:
			search.Doubts = term.InObject | term.InText | term.InBase64 | term.BehindWrapper
		default:
			search.Doubts = term.InObject | term.InText
		}
		test := func(v term.Value) bool {
			if field.Unset != "" && string(v.Bytes) == field.Unset { // a row has the default of a field that was not written
				return false
			}
			erase, doubtful := x.Values.Judge(v, !inferred)
			if doubtful {
				x.undecoded.Store(true)
			}
			return erase
		}
		for _, path := range x.rowPaths(all, field) {
			finders = append(finders, fieldFinder{columns.NewFinder(all, path, search), test})
		}
	}
	return finders
}

// rowPaths returns the paths under which typed rows may have a field.
func (x *erasing) rowPaths(all columns.Schema, field schema.Spelling) (paths [][]string) {
	layout := x.last.Layout
	if layout.Schema == SchemaRaw || field.Reused { // a column has the former names of its own field
		return nil
	}
	hasColumn := func(field string) bool {
		return slices.ContainsFunc(all, func(c columns.Column) bool { return c.Field == field })
	}
	// The topic may no longer have a record in an envelope.
	enveloped := x.Values.Enveloped ||
		!x.Values.Former && hasColumn(schema.ConnectSchema) && hasColumn(schema.ConnectPayload)
	spelled := tableoption.RowPaths(layout.Schema, layout.Mode, field.Path, enveloped)
	if field.Tagged != nil {
		spelled = append(spelled, tableoption.RowPaths(layout.Schema, layout.Mode, field.Tagged, false)...)
	}
	for _, path := range spelled {
		paths = append(paths, path)
		if whole := slices.ContainsFunc(all, typed.MayHoldWholeValue); whole && !hasColumn(path[0]) &&
			layout.Schema == SchemaRegistry {
			paths = append(paths, append([]string{typed.WholeValue}, path...))
		}
	}
	return paths
}

// matches reads a row, which must follow the previous one.
func (m *rowMatcher) matches(row int64, partition int32, offset, timestampMs int64) (bool, error) {
	// Below the lost end, the row may be that of another record.
	switch known := offset >= m.lost[partition].Offset; {
	case known && m.Values.Found(partition, offset, timestampMs):
		return true, nil
	case known && m.Values.Kept(partition, offset, timestampMs):
		return false, nil
	}
	m.rows.Reset()
	for _, leaf := range m.leaves {
		if err := m.reader.Read(row, leaf, leaf+1, m.rows); err != nil {
			return false, err
		}
	}
	if slices.ContainsFunc(m.finders, func(f fieldFinder) bool { return f.Any(m.rows, f.test) }) {
		return true, nil
	}
	var value []byte
	if m.value >= 0 {
		value = m.rows.Bytes(m.rows.Leaves[m.value].Cells[0])
	}
	return m.match(m.matcher, value, m.headers)
}

func (m *rowMatcher) headers(yield func(name, value []byte) bool) {
	if m.names < 0 {
		return
	}
	names, values := m.rows.Leaves[m.names].Cells, m.rows.Leaves[m.names+1].Cells
	for i := range min(len(names), len(values)) {
		if !yield(m.rows.Bytes(names[i]), m.rows.Bytes(values[i])) {
			return
		}
	}
}
