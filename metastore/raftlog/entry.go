package raftlog

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/buildinfo"
)

// entryVersion is the version of the stored form of a log entry. The key is the entry's index, as 8 big-endian bytes so
// that keys sort by index. The value is:
//
//	1 byte   version, 1
//	1 byte   raft.LogType
//	uvarint  term
//	varint   append time in Unix nanoseconds, or 0 if unset; used only for metrics
//	uvarint  length of the data, followed by the data
//	uvarint  length of the extensions, followed by the extensions
//
// It needs no checksum, because Pebble checksums its write-ahead log records and table blocks.
const entryVersion = 1

func entryKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

func appendEntry(dst []byte, entry *raft.Log) []byte {
	dst = append(dst, entryVersion, byte(entry.Type))
	dst = binary.AppendUvarint(dst, entry.Term)
	var appendedAt int64
	if !entry.AppendedAt.IsZero() {
		appendedAt = entry.AppendedAt.UnixNano()
	}
	dst = binary.AppendVarint(dst, appendedAt)
	dst = appendBytes(dst, entry.Data)
	return appendBytes(dst, entry.Extensions)
}

func appendBytes(dst, data []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(data)))
	return append(dst, data...)
}

// parseEntry reads an entry. Data and extensions alias value.
func parseEntry(index uint64, value []byte, entry *raft.Log) error {
	c := cursor{data: value}
	version, kind := c.byte(), c.byte()
	parsed := raft.Log{Index: index, Type: raft.LogType(kind), Term: c.uvarint()}
	if appendedAt := c.varint(); appendedAt != 0 {
		parsed.AppendedAt = time.Unix(0, appendedAt)
	}
	parsed.Data = c.bytes()
	parsed.Extensions = c.bytes()
	switch {
	case c.failed || len(c.data) != 0:
		return fmt.Errorf("entry %d of the metadata log is corrupt", index)
	case version != entryVersion:
		return fmt.Errorf("entry %d of the metadata log has version %d, which release %s does not support",
			index, version, buildinfo.Release)
	}
	*entry = parsed
	return nil
}

// cursor decodes fields from a byte slice. Once failed is set, the values it returns must be ignored.
type cursor struct {
	data   []byte
	failed bool
}

func (c *cursor) take(count uint64) []byte {
	if c.failed || count > uint64(len(c.data)) {
		c.failed = true
		return nil
	}
	taken := c.data[:count:count]
	c.data = c.data[count:]
	return taken
}

func (c *cursor) byte() byte {
	if taken := c.take(1); taken != nil {
		return taken[0]
	}
	return 0
}

func (c *cursor) uvarint() uint64 {
	value, size := binary.Uvarint(c.data)
	if size <= 0 {
		c.failed = true
		return 0
	}
	c.take(uint64(size))
	return value
}

func (c *cursor) varint() int64 {
	value, size := binary.Varint(c.data)
	if size <= 0 {
		c.failed = true
		return 0
	}
	c.take(uint64(size))
	return value
}

// bytes reads a length and that many bytes. It returns nil for length 0.
func (c *cursor) bytes() []byte {
	taken := c.take(c.uvarint())
	if len(taken) == 0 {
		return nil
	}
	return taken
}
