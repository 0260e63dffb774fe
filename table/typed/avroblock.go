package typed

import (
	"fmt"

	"github.com/firnlog/firn/internal/schema/avroschema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/table/columns"
)

// maxSchemaMemory limits the estimated memory for parsing the schema of a file. It equals the registry's limit.
const maxSchemaMemory = 96 << 20

// AvroSchema is the schema of an Avro container file, prepared for decoding. It is safe for concurrent use.
type AvroSchema struct{ root *avroType }

// ParseAvro parses the schema in the header of an Avro container file.
func ParseAvro(text string) (*AvroSchema, error) {
	if format.Memory(format.Avro, text, nil) > maxSchemaMemory {
		return nil, fmt.Errorf("parsing it would take more than %d MiB of memory", maxSchemaMemory>>20)
	}
	parsed, err := avroschema.Parse(text, nil, false)
	if err != nil {
		return nil, fmt.Errorf("%.300w", err)
	}
	root, err := compileAvro(parsed.Codec().Root(), "")
	return &AvroSchema{root}, err
}

// AvroBlock decodes the consecutive values in a block of an Avro container file. The zero value is an empty block.
type AvroBlock struct{ reader reader }

// Reset starts at the first value in data. The block uses data and its spare capacity until the next call.
func (b *AvroBlock) Reset(data []byte) {
	b.reader = reader{Tree: columns.Tree{Data: b.reader.Data, Bytes: data}, input: data, anyText: true}
}

// Position returns the number of bytes that have been decoded.
func (b *AvroBlock) Position() int { return b.reader.position }

// Next decodes the next value into a tree, which is valid until the next call. It fails if the value's fields, elements
// and names need more than budget bytes. Strings are not checked for UTF-8.
func (b *AvroBlock) Next(schema *AvroSchema, budget int) (*columns.Tree, error) {
	r := &b.reader
	r.Data, r.Bytes, r.budget = append(r.Data[:0], columns.Datum{}), r.Bytes[:len(r.input)], budget
	r.avro(schema.root, 0)
	return &r.Tree, r.err
}
