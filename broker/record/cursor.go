package record

import (
	"errors"
	"io"
	"math"
)

// cursor iterates over encoded records. Its input is a single slice or a series of decompressed pieces, of which it
// holds one at a time. A record within a piece is decoded in place. For a record that spans pieces, only the numeric
// fields are read; its Key is then nil for a null key, and a placeholder otherwise.
type cursor struct {
	piece     []byte
	source    *source // supplies further pieces; nil if there is only one
	maxRecord uint64  // the maximum length of a record; 0 means no limit
	left      int64   // unread bytes of a record that spans pieces
	reason    string  // why the last record could not be read
	err       error   // set instead of reason if decompression has failed
}

// presentKey is the placeholder for a non-null key whose bytes were skipped.
var presentKey = []byte{}

// next decodes the next record. If it returns false, reason or err is set.
func (c *cursor) next(record *Record) bool {
	number, at := longVarint(c.piece, 0)
	if at > len(c.piece) || number&negative != 0 || number>>1 > uint64(len(c.piece)-at) {
		return c.nextCrossing(record)
	}
	if c.maxRecord != 0 && number>>1 > c.maxRecord {
		return c.fail(reasonOverLimit)
	}
	end := at + int(number>>1)
	c.reason = record.decode(c.piece, at, end)
	c.piece = c.piece[end:]
	return c.reason == sound
}

// nextCrossing reads a record that extends beyond the current piece.
func (c *cursor) nextCrossing(record *Record) bool {
	if c.source == nil {
		c.reason = reasonLength
		if len(c.piece) == 0 {
			c.reason = reasonRecordsShort
		}
		return false
	}
	c.left = maxVarintBytes
	length := c.number()
	if !c.ok() {
		return false
	}
	if length < minRecordSize || length > math.MaxInt32 {
		return c.fail(reasonLength)
	}
	if c.maxRecord != 0 && uint64(length) > c.maxRecord {
		return c.fail(reasonOverLimit) // reject the record without decompressing the rest of it
	}
	c.left = length
	c.skip(1) // attributes
	record.TimestampDelta = c.number()
	offsetDelta := c.number()
	if c.ok() && (offsetDelta < 0 || offsetDelta > math.MaxInt32) {
		return c.fail(reasonOffsetDelta)
	}
	record.OffsetDelta = int32(offsetDelta)
	record.Key, record.Value, record.headers, record.headerCount = nil, nil, nil, 0
	if c.skipBytes() {
		record.Key = presentKey
	}
	c.skipBytes()
	c.skipHeaders()
	if c.ok() && c.left != 0 {
		return c.fail(reasonLonger)
	}
	return c.ok()
}

// atEnd reports whether all data has been read. If it returns false, reason or err is set.
func (c *cursor) atEnd() bool {
	if len(c.piece) > 0 {
		return c.fail(reasonBytesRemain)
	}
	if c.source == nil {
		return true
	}
	piece, err := c.source.next()
	if errors.Is(err, io.EOF) {
		return true
	}
	c.piece, c.err = piece, err
	return err == nil && c.fail(reasonBytesRemain)
}

func (c *cursor) ok() bool { return c.reason == sound && c.err == nil }

func (c *cursor) fail(reason string) bool {
	c.reason = reason
	return false
}

// refill fetches the next piece from the source if c.piece is empty. If it returns false, reason or err is set.
func (c *cursor) refill() bool {
	if len(c.piece) > 0 {
		return true
	}
	piece, err := c.source.next()
	if errors.Is(err, io.EOF) {
		return c.fail(reasonRecordsShort)
	}
	c.piece, c.err = piece, err
	return err == nil
}

// number reads a zigzag varint byte by byte, so that it may span pieces. It returns 0 if the cursor fails or has
// already failed.
func (c *cursor) number() int64 {
	var number uint64
	for i := 0; c.ok(); i++ {
		if c.left == 0 || i == maxVarintBytes {
			c.fail(reasonEnds)
			break
		}
		if !c.refill() {
			break
		}
		b := c.piece[0]
		c.piece = c.piece[1:]
		c.left--
		number |= uint64(b&^moreBytes) << (7 * i)
		if b < moreBytes {
			return unzigzag(number)
		}
	}
	return 0
}

// skipBytes skips a length-prefixed field. It returns false if the field is null or the cursor has failed.
func (c *cursor) skipBytes() (present bool) {
	length := c.number()
	if length > 0 {
		c.skip(length)
	}
	return length >= 0 && c.ok()
}

func (c *cursor) skip(n int64) {
	if !c.ok() {
		return
	}
	if n > c.left {
		c.fail(reasonEnds)
		return
	}
	c.left -= n
	for n > 0 && c.refill() {
		step := min(n, int64(len(c.piece)))
		c.piece = c.piece[step:]
		n -= step
	}
}

func (c *cursor) skipHeaders() {
	count := c.number()
	if c.ok() && (count < 0 || count > c.left/minHeaderSize) {
		c.fail(reasonHeaderCount)
	}
	for ; count > 0 && c.ok(); count-- {
		if !c.skipBytes() && c.ok() {
			c.fail(reasonHeaderKey)
		}
		c.skipBytes()
	}
}
