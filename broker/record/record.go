package record

import (
	"iter"
	"math"
)

// Record is one record of a batch; its bytes alias the batch, or the iterator's memory if the batch is compressed.
type Record struct {
	OffsetDelta    int32 // relative to the batch's base offset
	TimestampDelta int64 // relative to the batch's base timestamp
	Key, Value     []byte
	headers        []byte // encoded and already validated
	headerCount    int32
}

// The reasons why a record is malformed. They are strings instead of errors so that decoding does not allocate.
const (
	sound              = ""
	reasonLength       = "its length exceeds the batch"
	reasonEnds         = "a field runs past its end"
	reasonLonger       = "it has bytes after its last field"
	reasonOffsetDelta  = "its offset delta is out of range"
	reasonHeaderCount  = "its number of headers is out of range"
	reasonHeaderKey    = "a header has no key"
	reasonBytesRemain  = "bytes follow the last record"
	reasonRecordsShort = "the batch has fewer records than its header declares"
	reasonOverLimit    = "it exceeds max.decompressed.message.bytes"
)

const (
	minRecordSize = 6 // attributes and five varints, excluding the length field
	minHeaderSize = 2 // two lengths
)

// decode parses the record body data[at:end], which excludes the length field. The fields must end exactly at end.
// This is a hot path, so the common one-byte varints are decoded inline, and a varint may be read past end (but not
// past data) before the overrun is detected.
func (r *Record) decode(data []byte, at, end int) (reason string) {
	if end-at < minRecordSize {
		return reasonEnds
	}
	at++ // the attributes of a record are unused, and Kafka does not look at them
	number := uint64(data[at])
	at++
	if number >= moreBytes {
		number, at = longVarint(data, at-1)
	}
	r.TimestampDelta = unzigzag(number)
	if at >= end {
		return reasonEnds
	}
	number = uint64(data[at])
	at++
	if number >= moreBytes {
		number, at = longVarint(data, at-1)
	}
	if number&negative != 0 || number>>1 > math.MaxInt32 {
		return reasonOffsetDelta
	}
	r.OffsetDelta = int32(number >> 1)
	if r.Key, at = bytesAt(data, at, end); at >= end {
		return reasonEnds
	}
	if r.Value, at = bytesAt(data, at, end); at >= end {
		return reasonEnds
	}
	if data[at] == 0 && at+1 == end {
		r.headers, r.headerCount = nil, 0
		return sound
	}
	return r.decodeHeaders(data[at:end])
}

// bytesAt reads a record's length-prefixed key or value at data[at:], and returns the position after it. Another field
// must follow, so next >= end means that the record is truncated. As in Kafka, any negative length is null.
func bytesAt(data []byte, at, end int) (field []byte, next int) {
	if at >= end {
		return nil, end
	}
	number := uint64(data[at])
	at++
	if number >= moreBytes {
		number, at = longVarint(data, at-1)
	}
	if number&negative != 0 {
		return nil, at
	}
	if at > end || number>>1 > uint64(end-at) {
		return nil, end
	}
	next = at + int(number>>1)
	return data[at:next:next], next
}

// decodeHeaders reads the header count and validates the headers.
func (r *Record) decodeHeaders(data []byte) (reason string) {
	count, n := varint(data)
	if n == 0 {
		return reasonEnds
	}
	data = data[n:]
	if count < 0 || count > int64(len(data)/minHeaderSize) {
		return reasonHeaderCount
	}
	r.headers, r.headerCount = data, int32(count)
	return checkHeaders(data, r.headerCount)
}

// checkHeaders validates encoded headers, so that later reads cannot fail.
func checkHeaders(encoded []byte, count int32) (reason string) {
	for range count {
		key, rest, reason := takeBytes(encoded)
		if reason != sound {
			return reason
		}
		if key == nil {
			return reasonHeaderKey
		}
		if _, encoded, reason = takeBytes(rest); reason != sound {
			return reason
		}
	}
	if len(encoded) > 0 {
		return reasonLonger
	}
	return sound
}

// takeBytes splits a length-prefixed field off data. A negative length yields a nil field.
func takeBytes(data []byte) (field, rest []byte, reason string) {
	length, n := varint(data)
	if n == 0 {
		return nil, nil, reasonEnds
	}
	data = data[n:]
	if length < 0 {
		return nil, data, sound
	}
	if length > int64(len(data)) {
		return nil, nil, reasonEnds
	}
	return data[:length:length], data[length:], sound
}

// HeaderCount is the number of headers.
func (r *Record) HeaderCount() int { return int(r.headerCount) }

// Headers yields key and value of each header, in order; a nil value is null.
func (r *Record) Headers() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		rest := r.headers
		for range r.headerCount {
			var key, value []byte
			key, rest, _ = takeBytes(rest)
			value, rest, _ = takeBytes(rest)
			if !yield(key, value) {
				return
			}
		}
	}
}

// The numbers in a record are varints: groups of seven bits, lowest first, with the high bit set in every byte but the
// last. The values are zigzag-encoded, so the lowest bit is the sign.
const (
	moreBytes      = 0x80
	negative       = 1
	maxVarintBytes = 10 // the length of the longest 64-bit varint

	shortVarintBytes = 3 // the longest varint in a typical record
)

// varint decodes a zigzag varint, and returns its value and length. n is 0 if the varint is truncated or too long.
func varint(data []byte) (value int64, n int) {
	number, next := longVarint(data, 0)
	if next > len(data) {
		return 0, 0
	}
	return unzigzag(number), next
}

// longVarint reads the varint at data[at:] without zigzag decoding, and returns the position after it. next > len(data)
// means that it is truncated or too long. Varint lengths repeat from record to record, so the branches predict well and
// are twice as fast as branchless code.
func longVarint(data []byte, at int) (number uint64, next int) {
	if len(data)-at < shortVarintBytes {
		return slowVarint(data, at)
	}
	first, second, third := data[at], data[at+1], data[at+2]
	switch {
	case first < moreBytes:
		return uint64(first), at + 1
	case second < moreBytes:
		return uint64(first)&0x7f | uint64(second)<<7, at + 2
	case third < moreBytes:
		return uint64(first)&0x7f | uint64(second)&0x7f<<7 | uint64(third)<<14, at + 3
	}
	return slowVarint(data, at)
}

func slowVarint(data []byte, at int) (number uint64, next int) {
	for i, b := range data[at:] {
		if i == maxVarintBytes {
			break
		}
		number |= uint64(b&0x7f) << (7 * i)
		if b < moreBytes {
			return number, at + i + 1
		}
	}
	return 0, len(data) + 1
}

func unzigzag(number uint64) int64 { return int64(number>>1) ^ -int64(number&negative) }
