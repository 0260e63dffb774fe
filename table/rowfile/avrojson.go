package rowfile

import (
	"bytes"
	"errors"
	"math"

	"github.com/firnlog/firn/internal/schema/logical"
	"github.com/firnlog/firn/table/columns"
)

// takeAvro copies a decoded row into a piece.
func (p picker) takeAvro(piece *Piece, tree *columns.Tree) rawRow {
	start := len(piece.text)
	piece.text = appendDatum(piece.text, tree, 0)
	raw := rawRow{text: piece.text[start:], base64: isBinary(tree, 0)}
	for i, path := range p {
		if at := lookUpDatum(tree, 0, path); at != 0 && isBinary(tree, at) {
			if raw.binary == nil {
				raw.binary = make([][]byte, len(p))
			}
			raw.binary[i] = append([]byte{}, tree.Content(at)...)
		}
	}
	return raw
}

func isBinary(tree *columns.Tree, at int) bool {
	return tree.Data[at].Type != nil && tree.Data[at].Type.Type == columns.Binary
}

// decodeAvro picks the fields of a row that takeAvro has copied.
func (p picker) decodeAvro(piece *Piece, raw *rawRow, row *Row) error {
	err := p.decodeLine(piece, raw, row)
	if err == errNotUTF8 {
		return errors.New("a string has bytes that are not UTF-8")
	}
	for i, content := range raw.binary {
		if content != nil {
			row.Fields[i] = content
		}
	}
	return err
}

// appendDatum appends a value as the JSON that the same value has in a Parquet file. Unlike Tree.AppendJSON, it keeps
// null fields, writes decimals as numbers, and never wraps a branch of a union.
func appendDatum(dst []byte, tree *columns.Tree, at int) []byte {
	d := tree.Data[at]
	if d.Type == nil {
		return append(dst, "null"...)
	}
	switch d.Type.Type {
	case columns.Float:
		return appendFloat(dst, float64(math.Float32frombits(uint32(d.Bits))), 32)
	case columns.Double:
		return appendFloat(dst, math.Float64frombits(d.Bits), 64)
	case columns.Decimal:
		return logical.AppendDecimal(dst, tree.Content(at), d.Type.Scale)
	case columns.List:
		dst = append(dst, '[')
		for element := tree.First(at); element != 0; element = tree.Next(element) {
			dst = append(appendDatum(dst, tree, element), ',')
		}
		return columns.CloseList(dst, ']')
	case columns.Struct:
		dst = append(dst, '{')
		for i := range d.Type.Members {
			dst = append(columns.AppendString(dst, []byte(d.Type.Members[i].Name)), ':')
			dst = append(appendDatum(dst, tree, int(d.Bits)+i), ',')
		}
		return columns.CloseList(dst, '}')
	case columns.Map:
		dst = append(dst, '{')
		for entry := tree.First(at); entry != 0; entry = tree.Next(entry) {
			dst = append(appendDatum(append(tree.AppendJSON(dst, entry), ':'), tree, entry+1), ',')
		}
		return columns.CloseList(dst, '}')
	}
	return tree.AppendJSON(dst, at)
}

// lookUpDatum is like lookUp for the record or map at tree.Data[at]. It returns the index of the value, or 0.
func lookUpDatum(tree *columns.Tree, at int, path []byte) (found int) {
	outer, inner, nested := bytes.Cut(path, []byte("."))
	visit := func(name []byte, value int) {
		switch {
		case bytes.Equal(name, path), found == 0 && bytes.EqualFold(name, path):
			found = value
		case found == 0 && nested && bytes.EqualFold(name, outer):
			found = lookUpDatum(tree, value, inner)
		}
	}
	switch d := tree.Data[at]; {
	case d.Type == nil:
	case d.Type.Type == columns.Struct:
		for i := range d.Type.Members {
			visit([]byte(d.Type.Members[i].Name), int(d.Bits)+i)
		}
	case d.Type.Type == columns.Map:
		for entry := tree.First(at); entry != 0; entry = tree.Next(entry) {
			visit(tree.Content(entry), entry+1)
		}
	}
	return found
}
