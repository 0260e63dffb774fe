package rowfile

import (
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
)

// RowBinary shows where the JSON of a Parquet or Avro row has bytes in Base64. A part that is given as its raw bytes
// has none.
type RowBinary struct {
	Key, Value *schema.Binary
	Fields     []*schema.Binary // by Options.Fields
}

// Field returns the Binary of one of Row.Fields.
func (b RowBinary) Field(i int) *schema.Binary {
	if b.Fields == nil {
		return nil
	}
	return b.Fields[i]
}

// locateBinary returns Row.Binary for a row.
func (r *Reader) locateBinary(raw *rawRow) RowBinary {
	found := RowBinary{Key: raw.keyShape, Value: unlessRaw(raw.shape)}
	if raw.shape == nil {
		return found
	}
	if r.Dump {
		found.Key, found.Value = unlessRaw(raw.shape.Member(keyField)), unlessRaw(raw.shape.Member(valueField))
	}
	for _, field := range r.options.Fields {
		b := lookUpBinary(found.Value, field)
		isColumn := raw.shape.Member(field) != nil
		if !r.Dump && (r.Format == Avro || isColumn) { // see decodeAvro and openParquet
			b = unlessRaw(b)
		}
		found.Fields = append(found.Fields, b)
	}
	return found
}

// unlessRaw returns the Binary of a value that is given as its raw bytes if it is binary as a whole.
func unlessRaw(b *schema.Binary) *schema.Binary {
	if b == nil || b.Self {
		return nil
	}
	return b
}

// lookUpBinary is like lookUp for a Binary.
func lookUpBinary(b *schema.Binary, path string) *schema.Binary {
	outer, inner, nested := strings.Cut(path, ".")
	switch {
	case b == nil:
		return nil
	case b.Members == nil && nested:
		return lookUpBinary(b.Each, inner)
	case b.Members == nil:
		return b.Each
	}
	if found, exact := b.Members[path]; exact {
		return found
	}
	for name, member := range b.Members {
		if strings.EqualFold(name, path) {
			return member
		}
		if nested && member != nil && strings.EqualFold(name, outer) {
			return lookUpBinary(member, inner)
		}
	}
	return nil
}

// binaryMembers returns the Binary of an object or a list with these members, or nil if none has bytes.
func binaryMembers(members map[string]*schema.Binary) *schema.Binary {
	for _, member := range members {
		if member != nil {
			return &schema.Binary{Members: members}
		}
	}
	return nil
}

// avroShape returns the Binary of the JSON that appendDatum writes. Unions can make it differ from row to row.
func avroShape(tree *columns.Tree, at int) *schema.Binary {
	d, members := tree.Data[at], map[string]*schema.Binary(nil)
	add := func(name string, member int) {
		if members == nil {
			members = map[string]*schema.Binary{}
		}
		members[name] = avroShape(tree, member)
	}
	switch {
	case d.Type == nil:
	case d.Type.Type == columns.Binary:
		return &schema.Binary{Self: true}
	case d.Type.Type == columns.List:
		for element := tree.First(at); element != 0; element = tree.Next(element) {
			add(strconv.Itoa(len(members)), element)
		}
	case d.Type.Type == columns.Struct:
		for i := range d.Type.Members {
			add(d.Type.Members[i].Name, int(d.Bits)+i)
		}
	case d.Type.Type == columns.Map:
		for entry := tree.First(at); entry != 0; entry = tree.Next(entry) {
			add(string(tree.Content(entry)), entry+1)
		}
	}
	return binaryMembers(members)
}

// shape returns the Binary of the JSON that append writes.
func (n *node) shape() *schema.Binary {
	switch {
	case n.entry:
		return &schema.Binary{Keys: n.children[0].binary, Each: n.children[1].shape()}
	case n.repeated:
		return &schema.Binary{Each: n.shapeOfOne()}
	}
	return n.shapeOfOne()
}

func (n *node) shapeOfOne() *schema.Binary {
	switch {
	case n.binary:
		return &schema.Binary{Self: true}
	case n.variant != nil:
		return nil
	case n.wrapper:
		return n.children[0].shape()
	}
	members := map[string]*schema.Binary{}
	for _, child := range n.children {
		members[child.name] = child.shape()
	}
	return binaryMembers(members)
}
