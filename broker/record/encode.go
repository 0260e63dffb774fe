package record

import (
	"encoding/binary"
	"math/bits"
)

// nullLength is the encoded length of a null key or value; header keys are never null. A record has this layout, with
// all lengths and deltas as zigzag varints:
//
//	length | attributes int8, unused | timestamp delta | offset delta | key length, key | value length, value |
//	header count, then for each: key length, key | value length, value
const nullLength = -1

// appendRecord appends one encoded record to dst.
func appendRecord(dst []byte, offsetDelta int32, timestampDelta int64, key, value []byte, headers []Header) []byte {
	dst = binary.AppendVarint(dst, int64(recordSize(offsetDelta, timestampDelta, key, value, headers)))
	dst = append(dst, 0)
	dst = binary.AppendVarint(dst, timestampDelta)
	dst = binary.AppendVarint(dst, int64(offsetDelta))
	dst = appendBytes(dst, key)
	dst = appendBytes(dst, value)
	dst = binary.AppendVarint(dst, int64(len(headers)))
	for _, header := range headers {
		dst = binary.AppendVarint(dst, int64(len(header.Key)))
		dst = append(dst, header.Key...)
		dst = appendBytes(dst, header.Value)
	}
	return dst
}

func appendBytes(dst, field []byte) []byte {
	if field == nil {
		return binary.AppendVarint(dst, nullLength)
	}
	dst = binary.AppendVarint(dst, int64(len(field)))
	return append(dst, field...)
}

// recordSize returns the encoded size of a record, excluding its length field.
func recordSize(offsetDelta int32, timestampDelta int64, key, value []byte, headers []Header) int {
	size := 1 + varintSize(timestampDelta) + varintSize(int64(offsetDelta)) + bytesSize(key) + bytesSize(value)
	size += varintSize(int64(len(headers)))
	for _, header := range headers {
		size += varintSize(int64(len(header.Key))) + len(header.Key) + bytesSize(header.Value)
	}
	return size
}

func bytesSize(field []byte) int {
	if field == nil {
		return varintSize(nullLength)
	}
	return varintSize(int64(len(field))) + len(field)
}

// varintSize returns the size of v as a zigzag varint.
func varintSize(v int64) int {
	zigzag := uint64(v)<<1 ^ uint64(v>>63)
	return (bits.Len64(zigzag|1) + 6) / 7
}
