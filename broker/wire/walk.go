package wire

import (
	"bytes"
	"fmt"
)

const (
	// memoryPerByte is how many bytes decoding may allocate for each byte of a body, beyond memoryBase. It admits any list
	// of ten-letter names, but not the worst case, in which each two-byte element decodes to a struct of fifty bytes.
	memoryPerByte = 7
	// memoryBase is the constant part of the limit on the memory for decoding. It covers thousands of topics with
	// one-letter names.
	memoryBase = 1 << 20
	// memoryFloor is the lowest limit on the memory for decoding. It is enough for the largest topology of a streams
	// group, however short its names are.
	memoryFloor = 8 << 20
)

// bodyWalker walks a request body along its layout and adds up what decoding it will allocate.
type bodyWalker struct {
	cursor
	version  int16
	flexible bool
	memory   int64
	limit    int64 // the walk fails if memory exceeds this many bytes

	size  Size
	depth int   // nesting depth of lists
	names int64 // weighted length of the enclosing structures' names: see Size.Names
}

func decodeLimit(body []byte) int64 {
	return max(memoryFloor, memoryBase+memoryPerByte*int64(len(body)))
}

// checkBody returns a *MalformedError unless kmsg can safely decode the body: it must match the layout of its version,
// and decoding it must not allocate more than decodeLimit.
func checkBody(key, version int16, body []byte) error {
	w := walkBody(key, version, body, decodeLimit(body))
	if !w.ok() {
		return &MalformedError{Key: key, Version: version, What: w.failure}
	}
	return nil
}

// walkBody walks a body to its end, or to where it is malformed or would take more memory than the limit.
func walkBody(key, version int16, body []byte, limit int64) bodyWalker {
	w := bodyWalker{
		cursor: cursor{data: body}, version: version, flexible: mustAPI(key).Flexible(version), limit: limit,
	}
	layout, ok := layouts[key]
	if !ok {
		w.fail("the request's layout is unknown")
	}
	w.walkStructure(layout)
	return w
}

// charge adds to the memory that decoding will take.
func (w *bodyWalker) charge(memory int64) {
	if w.memory += memory; w.memory > w.limit {
		w.fail(fmt.Sprintf("%d bytes would take more than %d bytes of memory", len(w.data), w.limit))
	}
}

func (w *bodyWalker) walkStructure(fields []field) {
	for i := range fields {
		w.walkField(&fields[i])
	}
	if !w.flexible {
		return
	}
	if tags := w.skipTags(); tags > 0 {
		w.charge(tagMapMemory + tagMemory*int64(tags))
	}
}

func (w *bodyWalker) walkField(f *field) {
	if w.version < f.from || w.version > f.until || !w.ok() {
		return
	}
	null := nullability(w.version >= f.nullableFrom)
	switch f.kind {
	case kindFixed:
		w.take(f.size)
	case kindString:
		w.walkString(nonNull)
	case kindNullableString:
		w.walkString(null)
		w.charge(int64(sizeofString)) // kmsg stores a *string, so the string header is allocated too
	case kindBytes:
		w.bytes(w.flexible, nonNull)
	case kindArray:
		w.walkArray(f, nonNull)
	case kindNullableArray:
		w.walkArray(f, null)
	case kindNullableStructure:
		w.walkNullableStructure(f)
	case kindStructure:
		w.walkStructure(f.elements)
	}
}

func (w *bodyWalker) walkNullableStructure(f *field) {
	switch present := w.int8(); present {
	case -1:
	case 1:
		w.charge(int64(f.elementMemory) + allocationUnit)
		w.walkStructure(f.elements)
	default:
		w.fail(fmt.Sprintf("a nullable structure must start with 1 or -1, not %d", present))
	}
}

func (w *bodyWalker) walkString(null nullability) {
	first := w.position == 0
	text := w.string(w.flexible, null)
	if first {
		w.size.First = text
	}
	length := int64(len(text))
	if length > 1 { // Go allocates nothing for a string of one byte
		w.charge(length + allocationUnit)
	}
	if length > longName && w.depth < 2 {
		length *= longNameFactor
	}
	w.names += length
	if w.depth == 1 && bytes.Contains(text, []byte("\uFFFD")) {
		w.size.Lossy++
	}
}

func (w *bodyWalker) walkArray(f *field, null nullability) {
	count := w.arrayLength(w.flexible, null, 1)
	if count <= 0 {
		return
	}
	// Add an eighth, because the allocator rounds small slices up to a size class and large ones up to whole pages.
	w.charge(int64(count)*int64(f.elementMemory)*9/8 + allocationUnit)
	if f.plain && f.elementMemory == sizeInt8 { // a list of int8 values does not count towards Size.Outer or Size.Inner
		w.take(count)
		return
	}
	if w.depth == 0 {
		w.size.Outer += int64(count)
	} else {
		w.size.Inner += int64(count)
	}
	enclosing := w.names
	w.depth++
	for range count {
		if f.plain {
			w.walkField(&f.elements[0])
		} else {
			w.walkStructure(f.elements)
		}
		if !w.ok() {
			return
		}
		w.size.Names, w.names = w.size.Names+w.names, enclosing
	}
	w.depth--
}
