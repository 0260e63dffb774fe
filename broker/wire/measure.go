package wire

import "math"

// Size holds the measurements of a request body from which the cost of handling it is estimated.
type Size struct {
	// Decoded is the memory that decoding allocates. Dense is set if that exceeds BoundedDecode's limit for a body of
	// this size.
	Decoded int64
	Dense   bool
	// Outer counts the entries of the outermost lists, and Inner the entries of nested lists.
	Outer, Inner int64
	// Names is the sum, over all list entries, of the lengths of the entry's own strings and of the names in its enclosing
	// structures. A handler may copy a group's or topic's name into a key or an error message for each partition.
	Names int64
	// Lossy counts the strings in the outermost lists that contain U+FFFD, the Unicode replacement character.
	Lossy int64
	// First is the first field of the body if that is a string, and otherwise nil. It aliases the body.
	First []byte
}

// A name longer than longName counts longNameFactor times in Size.Names, because error messages quote it with escapes.
// Strings in nested lists are exempt: they are values, which may be long.
const longName, longNameFactor = 255, 16

// Measure returns the Size of a request's body without decoding it or allocating. It supports every API except Produce.
// The error is a *MalformedError.
func Measure(req *Request) (Size, error) {
	w := walkBody(req.Key, req.Version, req.Body, math.MaxInt64)
	if !w.ok() {
		return Size{}, &MalformedError{Key: req.Key, Version: req.Version, What: w.failure}
	}
	w.size.Decoded, w.size.Dense = w.memory, w.memory > decodeLimit(req.Body)
	return w.size, nil
}
