package index

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"math/bits"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// An index object is a header followed by pages. docs/internals/format.md describes both.

const (
	// BlockBytes is the amount of batches that an index treats as one: a lookup reads or skips whole blocks.
	BlockBytes = 1 << 20

	magic = "firnidx"
	// An index has fieldsVersion only if one of its terms is a field.
	version, fieldsVersion = 1, 2
	// maxWriters limits the schemas of an index to the bits of a number. Blocks with further ones are undecodable.
	maxWriters = 62
	// prefixBytes is the size of the magic, the version and the header's length.
	prefixBytes   = len(magic) + 1 + 4
	checksumBytes = 4
	hashBits      = 32
	// maxPageBits limits an index to 4,096 pages, whose directory takes 8 KiB of the header.
	maxPageBits = 12
	// maxBlocks covers a segment of 64 GiB. In a larger one, the last block would take the rest.
	maxBlocks = 1 << 16
	// maxHeaderBytes and maxPageBytes limit what a reader allocates. They are above what maxBlocks and maxEntries need.
	maxHeaderBytes = 2 << 20
	maxPageBytes   = 1 << 20
)

// Release 0.8 stored a field as in firn.index, and did not look into Kafka Connect's envelope or decode all logical
// types. A field is now stored with another prefix. Each release therefore finds that the other's index lacks the
// field, scans the segment instead, and rebuilds the index.
const storedField, outdatedField = "field:", "outdated:"

// termOf converts a stored term to one of Header.Terms.
func termOf(stored string) string {
	if path, isField := strings.CutPrefix(stored, storedField); isField {
		return skip.FieldTerm + path
	}
	if skip.IsField(stored) {
		return outdatedField + stored
	}
	return stored
}

// ErrDamaged means that an object is not an intact index of its segment.
var ErrDamaged = errors.New("the index is damaged")

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// The flags of a block.
const (
	// unindexed marks a block with records that are not in the pages, because they could not be decoded.
	unindexed = 1 << iota
	// schemaKeys marks a block with keys that may have a schema id.
	schemaKeys
	// undecodable marks a block with values whose fields are not in the pages.
	undecodable
	// detailed is stored for a block whose details differ from those of the previous one, and follow.
	detailed
)

// block is the offsets from its start to that of the next block, or to the end of the segment.
type block struct {
	start int64
	flags byte
	details
}

// details describe the values of a block, if the index has fields.
type details struct {
	writers uint64              // a bit for each of Header.Writers
	traits  [skip.MaxTerms]byte // the term.Traits of each term
}

// Header describes an index.
type Header struct {
	Terms []string // the indexed terms, as in firn.index
	// Writers are the schema ids of the values, with what they meant, as schema.Registry.Writer names them.
	Writers []string

	segment  segment.Key
	salt     kafka.UUID
	blocks   []block
	pageBits int
	// pages has the position of each page in the object, followed by the object's size.
	pages []int64
}

// Size returns the size of the whole index object.
func (h *Header) Size() int64 { return h.pages[len(h.pages)-1] }

// blockBits returns the number of bits in which a page stores a block's number.
func (h *Header) blockBits() int { return bits.Len(uint(len(h.blocks) - 1)) }

// valueBits returns the number of bits of a value in a page: the hash without the page's number, and then the block.
func (h *Header) valueBits() int { return hashBits - h.pageBits + h.blockBits() }

// encode returns the header of an index whose pages have the given sizes.
func (h *Header) encode(pageSizes []int) []byte {
	dst := append([]byte(magic), version, 0, 0, 0, 0)
	dst = appendText(append(dst, h.salt[:]...), h.segment.String())
	stored := slices.Clone(h.Terms)
	for i, term := range stored {
		if path, isField := strings.CutPrefix(term, skip.FieldTerm); isField {
			stored[i] = storedField + path
		}
	}
	dst = appendTexts(dst, stored)
	if slices.ContainsFunc(h.Terms, skip.IsField) {
		dst[len(magic)] = fieldsVersion
		dst = appendTexts(dst, h.Writers)
	}
	dst = binary.AppendUvarint(dst, uint64(len(h.blocks)))
	previous := block{start: h.segment.BaseOffset}
	for _, b := range h.blocks {
		dst = binary.AppendUvarint(dst, uint64(b.start-previous.start))
		if b.details == previous.details {
			dst = append(dst, b.flags)
		} else {
			dst = append(binary.AppendUvarint(append(dst, b.flags|detailed), b.writers), b.traits[:len(h.Terms)]...)
		}
		previous = b
	}
	dst = append(dst, byte(h.pageBits))
	for _, size := range pageSizes {
		dst = binary.AppendUvarint(dst, uint64(size))
	}
	binary.BigEndian.PutUint32(dst[prefixBytes-4:], uint32(len(dst)+checksumBytes))
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst, objectstore.Castagnoli))
}

func appendTexts(dst []byte, texts []string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(texts)))
	for _, text := range texts {
		dst = appendText(dst, text)
	}
	return dst
}

func appendText(dst []byte, text string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// headerLength returns the size of the header, given the first bytes of an object.
func headerLength(start []byte) (int, error) {
	if len(start) < prefixBytes || string(start[:len(magic)]) != magic {
		return 0, damaged("it does not start with %q", magic)
	}
	if found := start[len(magic)]; found != version && found != fieldsVersion {
		return 0, damaged("it has the unknown format version %d", found)
	}
	length := binary.BigEndian.Uint32(start[prefixBytes-4:])
	if length < uint32(prefixBytes+checksumBytes) || length > maxHeaderBytes {
		return 0, damaged("its header has %d bytes", length)
	}
	return int(length), nil
}

// parseHeader parses data, which has the length that headerLength returns, as the header of a segment's index.
func parseHeader(data []byte, of segment.Key) (*Header, error) {
	end := len(data) - checksumBytes
	if crc32.Checksum(data[:end], objectstore.Castagnoli) != binary.BigEndian.Uint32(data[end:]) {
		return nil, damaged("the header's checksum does not match")
	}
	f, h := fields{rest: data[prefixBytes:end]}, &Header{segment: of}
	copy(h.salt[:], f.bytes(len(h.salt)))
	if key := f.text(); key != of.String() {
		return nil, damaged("it belongs to %q", key)
	}
	for range f.number(skip.MaxTerms) {
		h.Terms = append(h.Terms, termOf(f.text()))
	}
	b, flags := block{start: of.BaseOffset}, int64(unindexed|schemaKeys)
	if data[len(magic)] == fieldsVersion {
		flags |= undecodable | detailed
		for range f.number(maxWriters) {
			h.Writers = append(h.Writers, f.text())
		}
	}
	for i := range f.number(min(maxBlocks, int64(len(f.rest)))) {
		distance := f.number(of.EndOffset - b.start - 1)
		f.bad = f.bad || (distance == 0) != (i == 0)
		if b.start, b.flags = b.start+distance, byte(f.number(flags)); b.flags&detailed != 0 {
			b.writers = uint64(f.number(1<<len(h.Writers) - 1))
			copy(b.traits[:], f.bytes(len(h.Terms)))
		}
		h.blocks = append(h.blocks, b)
	}
	h.pageBits = int(f.number(maxPageBits))
	h.pages = append(make([]int64, 0, 1<<h.pageBits+1), int64(len(data)))
	for range 1 << h.pageBits {
		h.pages = append(h.pages, h.Size()+f.number(maxPageBytes))
	}
	if f.bad || len(f.rest) > 0 || len(h.blocks) == 0 {
		return nil, damaged("the header is malformed")
	}
	return h, nil
}

// fields reads the fields of a header. After a malformed one, bad is true.
type fields struct {
	rest []byte
	bad  bool
}

// number reads an unsigned varint that must not exceed most.
func (f *fields) number(most int64) int64 {
	n, size := binary.Uvarint(f.rest)
	if size <= 0 || n > uint64(most) {
		f.bad = true
		return 0
	}
	f.rest = f.rest[size:]
	return int64(n)
}

func (f *fields) bytes(size int) (field []byte) {
	if size > len(f.rest) {
		f.bad = true
		return nil
	}
	field, f.rest = f.rest[:size], f.rest[size:]
	return field
}

func (f *fields) text() string { return string(f.bytes(int(f.number(maxHeaderBytes)))) }

// hasher computes the hashes of one index. The salt keeps producers from choosing values that share a page.
type hasher struct {
	digest hash.Hash
	salt   kafka.UUID
	buffer []byte
}

func newHasher(salt kafka.UUID) *hasher { return &hasher{digest: sha256.New(), salt: salt} }

// sum returns the hash of a value of the term with the given position in Header.Terms.
func (h *hasher) sum(term int, value []byte) uint32 {
	h.digest.Reset()
	h.buffer = append(append(h.buffer[:0], h.salt[:]...), byte(term))
	h.digest.Write(h.buffer)
	h.digest.Write(value)
	h.buffer = h.digest.Sum(h.buffer[:0])
	return binary.BigEndian.Uint32(h.buffer)
}

// Covers reports whether the index has all the given terms.
func (h *Header) Covers(terms []string) bool {
	return !slices.ContainsFunc(terms, func(term string) bool { return !slices.Contains(h.Terms, term) })
}
