package columns

import (
	"encoding/binary"
	"errors"
)

// The limits of the format, which bound the memory of both directions to a few times MaxBytes.
const (
	// MaxBytes limits the size of a split chunk, and also the total size of its records after decompression.
	MaxBytes = 8 << 20
	maxNodes = 4096
	// maxNodeEdges lets a choice among a node's edges fit into a byte.
	maxNodeEdges = 256
	maxEdges     = 1 << 16
	// maxEntries limits the total number of entries in the dictionaries.
	maxEntries = 1 << 20
)

// yieldBytes is how many bytes of records are processed between two calls of Yield.
const yieldBytes = 16 << 10

// The streams. All but streamOpaque are sequences of signed varints. Most hold the difference from the expected value.
const (
	streamItem = iota
	streamCount
	streamOpaque
	streamBaseOffset
	streamLeaderEpoch
	streamAttributes
	streamLastOffset
	streamBaseTimestamp
	streamMaxTimestamp
	streamProducerID
	streamProducerEpoch
	streamBaseSequence
	streamTimestamp
	streamOffset
	streamHeaders
	streams
)

// A chunk is a sequence of items, each with a count of bytes or records.
const (
	itemOpaque  = iota
	itemRecords // uncompressed records of a batch that the chunk cuts
	itemBatch   // a whole batch; its greedy.Style is added to this number
)

// The first nodes are the roots, at which the walk of a text starts. They have no cells.
const (
	rootKey = iota
	rootValue
	rootHeaderName
	rootHeaderValue
	roots
)

// No edge leads to a root, so these numbers of targets are free to end a walk.
const (
	targetEnd  = 0
	targetNull = 1
)

// The kinds of cells.
const (
	kindText = iota
	kindNumber
	kindDigits
	kindHex
	kinds
)

const (
	// hole marks the positions of a pattern that differ between cells.
	hole = 0
	// maxDigits is the number of decimal digits that always fit into an int64, also as a difference.
	maxDigits = 18
)

var errMalformed = errors.New("the columns are malformed")

// expected holds what the previous items of a chunk predict for the next.
type expected struct {
	offset, leaderEpoch, attributes, producerID int64
	timestamp                                   int64 // of the previous record
	// producers is indexed by the low byte of a producer id.
	producers [256]struct{ epoch, sequence int64 }
}

// reader reads from a stream. Once it has failed, it returns zeros.
type reader struct {
	data   []byte
	failed bool
}

func (r *reader) varint() int64 { return unzigzag(r.uvarint()) }

func (r *reader) uvarint() uint64 {
	if len(r.data) > 0 && r.data[0] < 0x80 {
		value := r.data[0]
		r.data = r.data[1:]
		return uint64(value)
	}
	value, size := binary.Uvarint(r.data)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.data = r.data[size:]
	return value
}

// below reads a number that must be less than limit.
func (r *reader) below(limit int) int {
	value := r.uvarint()
	if value >= uint64(limit) {
		r.fail()
		return 0
	}
	return int(value)
}

func (r *reader) take(size uint64) []byte {
	if size > uint64(len(r.data)) {
		r.fail()
		return nil
	}
	taken := r.data[:size]
	r.data = r.data[size:]
	return taken
}

// text reads a length, and as many bytes.
func (r *reader) text() []byte { return r.take(r.uvarint()) }

func (r *reader) fail() { r.data, r.failed = nil, true }

func appendText(dst, text []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

func zigzag(value int64) uint64   { return uint64(value<<1 ^ value>>63) }
func unzigzag(value uint64) int64 { return int64(value>>1) ^ -int64(value&1) }
