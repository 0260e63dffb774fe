package upsert

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"slices"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
)

// layout encodes the cells of one row for sorting. Only this process reads them, so the encoding may change freely.
//
// A row is the cells of each leaf column in turn. A cell starts with a byte that holds its definition level shifted
// left by one, with the low bit set if the leaf has another cell. Next come a varint or length-prefixed bytes, and then
// the repetition level of the following cell, if any.
type layout struct {
	isBytes []bool           // whether each leaf holds bytes rather than a number
	fields  map[string][]int // the leaf indexes of each top-level record field, across all its columns
	// The leaf indexes of the fixed columns. A table with the raw schema has no column "other".
	key, partition, offset, timestamp, headers, other int
}

func newLayout(schema columns.Schema) layout {
	l := layout{fields: map[string][]int{}}
	for i := range schema {
		column, first := &schema[i], len(l.isBytes)
		l.addLeaves(column)
		switch column.Holds {
		case "":
			for leaf := first; leaf < len(l.isBytes); leaf++ {
				l.fields[column.Field] = append(l.fields[column.Field], leaf)
			}
		case columns.Key:
			l.key = first
		case columns.Partition:
			l.partition = first
		case columns.Offset:
			l.offset = first
		case columns.Headers:
			l.headers = first
		case columns.Time:
			l.timestamp = first
		case columns.Other:
			l.other = first
		}
	}
	return l
}

func (l *layout) addLeaves(c *columns.Column) {
	for i := range c.Children {
		l.addLeaves(&c.Children[i])
	}
	if len(c.Children) == 0 {
		l.isBytes = append(l.isBytes, c.Type == columns.String || c.Type == columns.Binary || c.Type == columns.JSON ||
			c.Type == columns.UUID || c.Type == columns.Decimal && c.Precision > columns.LongPrecision)
	}
}

// appendRow encodes the only row of rows. A leaf without cells is encoded as null.
func (l *layout) appendRow(dst []byte, rows *columns.Rows) []byte {
	for leaf, isBytes := range l.isBytes {
		cells := rows.Leaves[leaf].Cells
		if len(cells) == 0 {
			dst = append(dst, 0, 0)
		}
		for i, c := range cells {
			if i > 0 {
				dst = append(dst, c.Repetition)
			}
			dst = append(dst, c.Definition<<1)
			if i+1 < len(cells) {
				dst[len(dst)-1] |= 1
			}
			if isBytes {
				dst = appendBytes(dst, rows.Bytes(c))
			} else {
				dst = binary.AppendVarint(dst, int64(c.Bits))
			}
		}
	}
	return dst
}

// readLeaf consumes the cells of a leaf, and adds them to rows unless that is nil.
func (l *layout) readLeaf(from *encoded, leaf int, rows *columns.Rows) {
	for c := (columns.Cell{}); ; c.Repetition = from.byte() {
		head := from.byte()
		c.Definition = head >> 1
		if !l.isBytes[leaf] {
			c.Bits = uint64(from.number())
		} else if data := from.bytes(); rows != nil {
			c.Bits = rows.Keep(data)
		}
		if rows != nil {
			rows.Put(leaf, c)
		}
		if head&1 == 0 {
			return
		}
	}
}

// put adds the cells of an encoded row to rows.
func (l *layout) put(rows *columns.Rows, row encoded) {
	for leaf := range l.isBytes {
		l.readLeaf(&row, leaf, rows)
	}
}

// split returns the encoded leaves of a row.
func (l *layout) split(row encoded) [][]byte {
	leaves := make([][]byte, len(l.isBytes))
	for leaf := range leaves {
		start := row
		l.readLeaf(&row, leaf, nil)
		leaves[leaf] = start[:len(start)-len(row)]
	}
	return leaves
}

// combine returns the encoded row newer with the given fields taken from older. It copies each field from both its own
// columns and the column "other".
func (l *layout) combine(newer, older []byte, fields []string) []byte {
	leaves, old := l.split(newer), l.split(older)
	for _, field := range fields {
		for _, leaf := range l.fields[field] {
			leaves[leaf] = old[leaf]
		}
	}
	other := appendMembers(appendMembers(nil, leaves[l.other], fields, false), old[l.other], fields, true)
	leaves[l.other] = []byte{0, 0}
	if len(other) > 0 {
		other[0] = '{'
		leaves[l.other] = appendBytes([]byte{1 << 1}, append(other, '}'))
	}
	return slices.Concat(leaves...)
}

// agree reports whether two rows have the same value in a field.
func (l *layout) agree(a, b []byte, field string) bool {
	left, right, fields := l.split(a), l.split(b), []string{field}
	return !slices.ContainsFunc(l.fields[field], func(leaf int) bool { return !bytes.Equal(left[leaf], right[leaf]) }) &&
		bytes.Equal(appendMembers(nil, left[l.other], fields, true), appendMembers(nil, right[l.other], fields, true))
}

// appendMembers appends JSON members from an encoded "other" cell to dst, each preceded by a comma. It selects the
// members named in fields if listed is true, and the remaining members otherwise.
func appendMembers(dst []byte, leaf encoded, fields []string, listed bool) []byte {
	leaf.byte()
	if object := leaf.bytes(); jsonscan.ByteAt(object, 0) == '{' {
		jsonscan.Members(object, func(name, value []byte) {
			var field string
			// Cannot fail: name is a valid JSON string.
			_ = json.Unmarshal(name, &field)
			if slices.Contains(fields, field) == listed {
				dst = append(append(append(append(dst, ','), name...), ':'), value...)
			}
		})
	}
	return dst
}

func appendBytes[T []byte | string](dst []byte, data T) []byte {
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

// encoded is the unread remainder of an encoded row or version.
type encoded []byte

func (e *encoded) byte() (b byte) {
	b, *e = (*e)[0], (*e)[1:]
	return b
}

func (e *encoded) number() int64 {
	n, size := binary.Varint(*e)
	*e = (*e)[size:]
	return n
}

func (e *encoded) bytes() (data []byte) {
	size := e.number()
	data, *e = (*e)[:size], (*e)[size:]
	return data
}
