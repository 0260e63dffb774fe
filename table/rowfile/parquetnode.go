package rowfile

import (
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/firnlog/firn/table/columns"
)

// leaves holds the unconsumed values of the current row, by leaf column.
type leaves [][]parquet.Value

// node is a field of a Parquet schema. It assembles the field's JSON from the values of its leaf columns and their
// definition and repetition levels.
type node struct {
	name               string
	label              []byte // JSON prefix: "name":
	children           []*node
	firstLeaf, endLeaf int
	definition         int // the definition level at which the field is present
	repetition         int // the repetition level of every element after the first
	repeated           bool
	wrapper            bool           // transparent group around one child, as in Parquet's list encoding
	entry              bool           // a map entry, with key and value
	sparse             bool           // children that are null are left out
	variant            *variantColumn // the state of the VARIANT column that this group is or belongs to; otherwise nil
	others             []*node        // additional columns that an export wrote for the same field

	scalar   // converts a leaf's values to JSON; zero for a group
	hasBytes bool
}

func newNode(column *parquet.Column) *node {
	n := &node{
		definition: column.MaxDefinitionLevel(), repetition: column.MaxRepetitionLevel(), repeated: column.Repeated(),
	}
	n.rename(column.Name())
	if column.Leaf() {
		n.firstLeaf, n.endLeaf, n.scalar = column.Index(), column.Index()+1, newScalar(column.Type())
		n.hasBytes = isBytes(column.Type().Kind())
		return n
	}
	for _, child := range column.Columns() {
		if child := newNode(child); child.endLeaf > 0 { // skip groups without leaves
			n.children = append(n.children, child)
			n.firstLeaf, n.endLeaf = n.children[0].firstLeaf, child.endLeaf
		}
	}
	if _, isVariant := logicalType(column.Type()).(*format.VariantType); isVariant && n.child("metadata") != nil {
		n.markVariant(&variantColumn{})
	}
	if len(n.children) != 1 || !n.children[0].repeated {
		return n
	}
	switch inner := n.children[0]; logicalType(column.Type()).(type) {
	case *format.ListType:
		// Legacy writers omit the group between a list and its elements. Detect that with the backward-compatibility rules of
		// the Parquet specification.
		n.wrapper = true
		inner.wrapper = inner.wrapper || len(inner.children) == 1 && !inner.children[0].repeated &&
			inner.name != "array" && inner.name != n.name+"_tuple"
	case *format.MapType:
		n.wrapper, inner.entry = true, len(inner.children) == 2
	}
	return n
}

func (n *node) rename(name string) {
	n.name, n.label = name, append(columns.AppendString(nil, []byte(name)), ':')
}

func (n *node) child(name string) *node {
	if at := slices.IndexFunc(n.children, func(child *node) bool { return child.name == name }); at >= 0 {
		return n.children[at]
	}
	return nil
}

// take consumes the next value of a leaf.
func (n *node) take(row leaves) parquet.Value {
	value := row[n.firstLeaf][0]
	row[n.firstLeaf] = row[n.firstLeaf][1:]
	return value
}

// eachLeaf visits the leaves below n, each with its dotted path from n appended to prefix.
func (n *node) eachLeaf(prefix string, visit func(path string, leaf *node)) {
	for _, child := range n.children {
		if child.write != nil {
			visit(prefix+child.name, child)
		}
		child.eachLeaf(prefix+child.name+".", visit)
	}
}

// skipIfAbsent reports whether the node is null or empty. If so, it consumes the one value that each leaf has for it.
func (n *node) skipIfAbsent(row leaves) bool {
	if row[n.firstLeaf][0].DefinitionLevel() >= n.definition {
		return false
	}
	for leaf := n.firstLeaf; leaf < n.endLeaf; leaf++ {
		row[leaf] = row[leaf][1:]
	}
	return true
}

func (n *node) append(dst []byte, row leaves) []byte {
	present := !n.skipIfAbsent(row)
	switch {
	case !n.repeated && present:
		return n.appendOne(limited(dst), row)
	case !n.repeated:
		return append(dst, "null"...)
	}
	brackets := "[]"
	if n.entry {
		brackets = "{}"
	}
	for dst = append(dst, brackets[0]); present; {
		dst = append(n.appendOne(limited(dst), row), ',')
		present = len(row[n.firstLeaf]) > 0 && row[n.firstLeaf][0].RepetitionLevel() >= n.repetition
	}
	return columns.CloseList(dst, brackets[1])
}

// limited returns the text of a piece, unless its last row is too large. A dictionary lets a small file repeat a large
// value.
func limited(text []byte) []byte {
	if len(text) > pieceBytes+MaxRowBytes {
		panic(errLargeRow)
	}
	return text
}

func (n *node) appendOne(dst []byte, row leaves) []byte {
	switch {
	case n.write != nil:
		value := n.take(row)
		if n.hasBytes && len(value.ByteArray()) > MaxRowBytes {
			panic(errLargeRow)
		}
		return n.write(dst, value)
	case n.variant != nil:
		dst, _ = n.appendVariant(dst, row)
		return dst
	case n.wrapper:
		return n.children[0].append(dst, row)
	case n.entry:
		start := len(dst)
		if dst = n.children[0].append(dst, row); dst[start] != '"' {
			dst = columns.AppendString(dst[:start], slices.Clone(dst[start:]))
		}
		return n.children[1].append(append(dst, ':'), row)
	}
	dst = append(dst, '{')
	for _, child := range n.children {
		if len(child.others) > 0 {
			dst = child.appendBest(dst, row)
		} else if !n.sparse || !child.skipIfAbsent(row) {
			dst = append(child.append(append(dst, child.label...), row), ',')
		}
	}
	return columns.CloseList(dst, '}')
}
