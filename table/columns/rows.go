package columns

import (
	"errors"
	"math"
	"unicode/utf8"
)

// NoTimestamp is the timestamp of a record that has none.
const NoTimestamp = -1

// Record is a Kafka record. A nil key or value is null.
type Record struct {
	Partition     int32
	LeaderEpoch   int32
	Offset        int64
	Timestamp     int64 // Unix milliseconds
	TimestampType int8  // 0 CreateTime, 1 LogAppendTime
	Key, Value    []byte
	Headers       []Header

	// Declared is the struct type from a JSON value's own schema, or nil for plain JSON. It is an empty Column if the
	// schema in a Kafka Connect envelope is null. Records with the same schema share the pointer. If it is set, Float and
	// Double columns also accept the strings "NaN", "Infinity" and "-Infinity", which Kafka Connect writes.
	Declared *Column
	// Tree is the decoded value if Value is in a binary format, such as Avro, and nil otherwise. Its root must be a
	// struct.
	Tree *Tree
}

// Header is a header of a record.
type Header struct{ Key, Value []byte }

// Cell is one value of a leaf column, with repetition and definition levels as in Parquet.
//
// For a Float, Bits holds math.Float32bits. For a Decimal, it holds the unscaled value or, if the precision exceeds
// LongPrecision, refers to that value as a big-endian two's complement of DecimalBytes(precision) bytes. A Map has the
// same levels as a List, and its key is non-null in every entry.
type Cell struct {
	Bits       uint64 // a number, or the location of bytes: see Rows.Bytes
	Repetition uint8
	Definition uint8
}

// Leaf holds the cells of a leaf column, which is a column without children.
type Leaf struct {
	Type  Type
	Cells []Cell
}

// Rows buffers records in columnar form, as cells. It copies all record data that it stores. It is not safe for
// concurrent use.
type Rows struct {
	Leaves []Leaf // depth first, in the order of the schema
	Count  int

	topicBytes         int
	bytes              []byte // the topic name, followed by the strings and bytes that cells refer to
	keyText, valueText bool
	value              int // the leaf index of the value column or, in a Typed schema, of "other"
	key, topic         int // the leaf indexes of key and topic; partition, offset and so on follow the topic

	fields  *node // the root node of the field columns; nil for a Raw schema
	scanner scanner
	scanned int    // bytes of JSON, plus nodes of Trees, read since Reset; see Size
	other   []byte // the current record's value for "other"
	name    []byte // scratch buffer for unescaping member names and converting values
	marks   []int  // stack of leaf lengths, for rewind
	visits  uint64 // number of objects read
	partial bool   // true if the column took only part of the value just read, so "other" must store all of it
	misses  []miss // the current record's misfits
	misfits map[misfitPlace]*Misfit
	needs   Needs    // nil unless Collect was called
	stored  [][]Cell // in a Repair, the row's cells by leaf

	declared *Column // Record.Declared of the last JSON value

	notNull                    []Place
	bytesBefore, scannedBefore int // len(bytes) and scanned before the last row
}

// The positions of the metadata leaves, relative to Rows.topic.
const (
	partitionLeaf = iota + 1
	offsetLeaf
	timestampLeaf
	timestampTypeLeaf
	headerKeyLeaf
	headerValueLeaf
	deletedLeaf
)

var (
	errKeyNotText    = errors.New("the key is not UTF-8")
	errHeaderNotText = errors.New("a header key is not UTF-8")
	errTimestamp     = errors.New("the timestamp is out of range for microseconds")
)

// NewRows returns an empty Rows for a schema, which must pass Check.
func NewRows(schema Schema, topic string) *Rows {
	r := &Rows{
		bytes: []byte(topic), topicBytes: len(topic), misfits: map[misfitPlace]*Misfit{},
		keyText: schema.TypeOf(Key) == String, valueText: schema.TypeOf(Value) == String, notNull: schema.NotNull(),
	}
	root := &node{kind: Struct}
	for i := range schema {
		switch n := r.newNode(&schema[i], schema[i].Field, 0, 0); schema[i].Holds {
		case "":
			root.adopt(n, &schema[i])
		case Key:
			r.key = n.first
		case Topic:
			r.topic = n.first
		case Value:
			r.value = n.first
		case Other:
			r.value, r.fields = n.first, root
		}
	}
	return r
}

// Add adds a record as a row. If the record cannot be converted, it returns the reason and adds nothing.
func (r *Rows) Add(record *Record) error {
	if err := r.check(record); err != nil {
		return err
	}
	r.bytesBefore, r.scannedBefore, r.misses = len(r.bytes), r.scanned, r.misses[:0]
	if r.fields == nil {
		r.put(r.value, r.optional(record.Value, Cell{}))
	} else {
		if record.Declared != r.declared && record.Value != nil && record.Tree == nil {
			r.declared = record.Declared
			r.fields.declare(r.declared)
		}
		if record.Tree != nil {
			r.addTree(record.Tree)
		} else if err := r.addFields(record.Value); err != nil {
			return err
		}
		r.put(r.topic+deletedLeaf, Cell{Bits: bit(record.Value == nil)})
	}
	r.put(r.key, r.optional(record.Key, Cell{}))
	r.put(r.topic, Cell{Bits: uint64(r.topicBytes)})
	r.put(r.topic+partitionLeaf, Cell{Bits: uint64(record.Partition)})
	r.put(r.topic+offsetLeaf, Cell{Bits: uint64(record.Offset)})
	r.put(r.topic+timestampLeaf, Cell{
		Bits: uint64(record.Timestamp * microsPerMilli), Definition: uint8(bit(record.Timestamp != NoTimestamp)),
	})
	r.put(r.topic+timestampTypeLeaf, Cell{Bits: uint64(record.TimestampType)})
	if len(record.Headers) == 0 {
		r.put(r.topic+headerKeyLeaf, Cell{})
		r.put(r.topic+headerValueLeaf, Cell{})
	}
	for i, header := range record.Headers {
		repetition := uint8(bit(i > 0))
		r.put(r.topic+headerKeyLeaf, Cell{Bits: r.keep(header.Key), Repetition: repetition, Definition: 1})
		r.put(r.topic+headerValueLeaf, r.optional(header.Value, Cell{Repetition: repetition, Definition: 1}))
	}
	r.Count++
	return r.checkNotNull()
}

const microsPerMilli = 1000

// check rejects timestamps that overflow and invalid UTF-8, which would make readers reject the whole file.
func (r *Rows) check(record *Record) error {
	switch {
	case record.Timestamp > math.MaxInt64/microsPerMilli || record.Timestamp < math.MinInt64/microsPerMilli:
		return errTimestamp
	case r.keyText && !utf8.Valid(record.Key):
		return errKeyNotText
	case r.valueText && !utf8.Valid(record.Value):
		return errValueNotText
	}
	for _, header := range record.Headers {
		if !utf8.Valid(header.Key) {
			return errHeaderNotText
		}
	}
	return nil
}

// Bytes returns the data of a cell that refers to bytes, such as a String or Binary cell. The result is valid until
// Reset.
func (r *Rows) Bytes(c Cell) []byte { return r.bytes[c.Bits>>32 : uint32(c.Bits)] }

// Size returns the approximate size of the records added since Reset.
func (r *Rows) Size() int { return len(r.bytes) + r.scanned }

// Reset removes all rows. Call it well before they reach 4 GiB, because cells use 32-bit positions.
func (r *Rows) Reset() {
	r.Count, r.scanned, r.bytes = 0, 0, r.bytes[:r.topicBytes]
	for i := range r.Leaves {
		r.Leaves[i].Cells = r.Leaves[i].Cells[:0]
	}
}

// Put appends a cell to a leaf, for building rows without Add. The caller must increment Count for each row.
func (r *Rows) Put(leaf int, c Cell) { r.put(leaf, c) }

// Keep copies bytes and returns the Bits of a cell that holds them.
func (r *Rows) Keep(data []byte) uint64 { return r.keep(data) }

func (r *Rows) put(leaf int, c Cell) {
	l := &r.Leaves[leaf]
	l.Cells = append(l.Cells, c)
}

// optional returns the cell of a nullable column: the given null cell if data is nil, and otherwise a cell that holds a
// copy of data, one definition level higher.
func (r *Rows) optional(data []byte, null Cell) Cell {
	if data == nil {
		return null
	}
	return Cell{Bits: r.keep(data), Repetition: null.Repetition, Definition: null.Definition + 1}
}

// keep copies data into r.bytes and returns its location as cell Bits.
func (r *Rows) keep(data []byte) uint64 {
	start := len(r.bytes)
	r.bytes = append(r.bytes, data...)
	return r.since(start)
}

func (r *Rows) since(start int) uint64 { return uint64(start)<<32 | uint64(len(r.bytes)) }

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}
