package rowfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
)

var errNoFields = errors.New("its value is not JSON, so it has no fields")

// exportedColumns locates the parts of a record in a file from `firn export` or Spark's Kafka source.
type exportedColumns struct {
	key, partition, offset, timestamp *node
	headers                           *node // nil if the file has no headers column
	value                             *node // nil if the value is split into fields, other and deleted
	fields, other, deleted            *node
	foreign                           []string // names of columns that are not part of a record
}

// findExportedColumns locates the columns of exported Kafka records in a file. It returns nil if the file holds other
// data.
func findExportedColumns(root *node, file *parquet.File) (*exportedColumns, error) {
	parts := map[columns.Part]*node{}
	fields := &node{sparse: true}
	var schema columns.Schema
	if described, ok := file.Lookup("firn.columns"); ok {
		if err := json.Unmarshal([]byte(described), &schema); err != nil {
			return nil, fmt.Errorf("the metadata firn.columns: %w", err)
		}
	}
	// Match columns by name if firn.columns is missing or stale: tools that add or drop columns may leave it unchanged.
	if !slices.EqualFunc(schema, root.children, func(c columns.Column, n *node) bool { return c.Name == n.name }) {
		schema = nil
		for _, n := range root.children {
			parts[partNamed(n.name)] = n
		}
	}
	for i, column := range schema {
		if n := root.children[i]; column.Holds != "" {
			parts[column.Holds] = n
		} else {
			restoreField(n, column)
			fields.children = append(fields.children, n)
		}
	}
	fields.joinFields()
	e := &exportedColumns{
		key: parts[columns.Key], partition: parts[columns.Partition], offset: parts[columns.Offset],
		timestamp: parts[columns.Time], headers: parts[columns.Headers], value: parts[columns.Value],
		fields: fields, other: parts[columns.Other], deleted: parts[columns.Deleted],
	}
	if parts[columns.TimestampType] == nil || !e.complete() {
		return nil, nil
	}
	known := columns.Raw(columns.Binary, columns.Binary)
	for _, n := range root.children {
		if schema == nil && known.TypeOf(partNamed(n.name)) == "" {
			e.foreign = append(e.foreign, n.name)
		}
	}
	return e, nil
}

// partNamed returns the columns.Part for a column name. It also accepts "timestamptype", as written for catalogs that
// require lower-case names.
func partNamed(name string) columns.Part {
	if name == "timestamptype" {
		return columns.TimestampType
	}
	return columns.Part(name)
}

func (e *exportedColumns) complete() bool {
	if slices.Contains([]*node{e.key, e.partition, e.offset, e.timestamp}, nil) {
		return false
	}
	body := cmp.Or(e.value, e.other)
	return body != nil && (e.value != nil || e.deleted != nil) && body.hasBytes && e.key.hasBytes &&
		e.timestamp.moment != nil && (e.headers == nil || e.headers.endLeaf == e.headers.firstLeaf+2)
}

// restoreField configures a node to reproduce the original JSON field of an exported column.
func restoreField(n *node, column columns.Column) {
	n.rename(column.Field)
	n.sparse = true
	children := n.children
	switch {
	case column.Type == columns.JSON:
		n.write = appendEmbedded
	case n.wrapper:
		children = children[0].children
	}
	for i, child := range column.Children {
		restoreField(children[i], child)
	}
	if column.Type == columns.Struct {
		n.joinFields()
	}
}

// joinFields handles fields that were exported to several columns. It keeps the first child with each name, and moves
// later ones to that child's others list.
func (n *node) joinFields() {
	all := n.children
	n.children = nil
	for _, child := range all {
		if first := n.child(child.name); first != nil {
			first.others = append(first.others, child)
		} else {
			n.children = append(n.children, child)
		}
	}
}

// appendBest appends the JSON member for a field that has several columns. It uses the column whose value contains the
// fewest nulls, and the last one on a tie. It appends nothing if all are null.
func (n *node) appendBest(dst []byte, row leaves) []byte {
	var best []byte
	null := []byte("null")
	for _, column := range append([]*node{n}, n.others...) {
		if column.skipIfAbsent(row) {
			continue
		}
		if value := column.append(nil, row); best == nil || bytes.Count(value, null) <= bytes.Count(best, null) {
			best = value
		}
	}
	if best == nil {
		return dst
	}
	return append(append(append(dst, n.label...), best...), ',')
}

func (n *node) first(row leaves) parquet.Value { return row[n.firstLeaf][0] }

func (e *exportedColumns) take(p *Piece, row leaves) rawRow {
	record := &kgo.Record{
		Key: p.keep(e.key.first(row)), Partition: e.partition.first(row).Int32(), Offset: e.offset.first(row).Int64(),
		Timestamp: time.UnixMilli(-1),
	}
	if timestamp := e.timestamp.first(row); !timestamp.IsNull() {
		record.Timestamp = e.timestamp.moment(timestamp)
	}
	if e.headers != nil {
		for i, key := range row[e.headers.firstLeaf] {
			if !key.IsNull() {
				record.Headers = append(record.Headers,
					kgo.RecordHeader{Key: string(key.ByteArray()), Value: p.keep(row[e.headers.firstLeaf+1][i])})
			}
		}
	}
	switch start := len(p.text); {
	case e.value != nil:
		record.Value = p.keep(e.value.first(row))
	case !e.deleted.first(row).Boolean():
		p.text = e.fields.appendOne(p.text, row)
		if other := e.other.first(row); !other.IsNull() {
			p.text = appendMerged(p.text[:start], bytes.Clone(p.text[start:]), other.ByteArray())
		}
		record.Value = p.text[start:]
	}
	return rawRow{text: record.Value, record: record}
}

// keep copies a value's bytes into the piece. It returns nil only for null.
func (p *Piece) keep(value parquet.Value) []byte {
	if value.IsNull() {
		return nil
	}
	start := len(p.text)
	if p.text = append(p.text, value.ByteArray()...); len(p.text) == start {
		return []byte{}
	}
	return p.text[start:]
}

// appendMerged appends the union of two JSON objects to dst, merging nested objects recursively. On any other conflict
// second wins, because first is rebuilt from typed columns, which may hold only part of a list or a truncated time.
func appendMerged(dst, first, second []byte) []byte {
	type member struct{ name, value []byte }
	var others []member
	jsonscan.Members(second, func(name, value []byte) { others = append(others, member{name, value}) })
	dst = append(dst, '{')
	jsonscan.Members(first, func(name, value []byte) {
		dst = append(append(dst, name...), ':')
		at := slices.IndexFunc(others, func(m member) bool { return bytes.Equal(textOf(m.name), textOf(name)) })
		if at < 0 {
			dst = append(append(dst, value...), ',')
			return
		}
		if other := others[at].value; value[0] == '{' && other[0] == '{' {
			dst = append(appendMerged(dst, value, other), ',')
		} else {
			dst = append(append(dst, other...), ',')
		}
		others = slices.Delete(others, at, at+1)
	})
	for _, m := range others {
		dst = append(append(append(append(dst, m.name...), ':'), m.value...), ',')
	}
	return columns.CloseList(dst, '}')
}

// decodeRecord picks fields from the value of an exported record.
func (p picker) decodeRecord(_ *Piece, raw *rawRow, row *Row) error {
	row.Value = raw.text
	if len(p) > 0 && !p.pick(bytes.TrimSpace(raw.text), row.Fields) {
		return errNoFields
	}
	return nil
}
