package scan

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const codecMask, transactionalBit, timestampTypeShift = 7, 8, 4

// appendRecord encodes a record, except for its topic, partition and offset, for scratch space.
func appendRecord(dst []byte, record *kgo.Record) []byte {
	attributes := int64(record.Attrs.CompressionType()) | int64(record.Attrs.TimestampType())<<timestampTypeShift
	if record.Attrs.IsTransactional() {
		attributes |= transactionalBit
	}
	dst = binary.AppendVarint(binary.AppendVarint(dst, attributes), int64(record.LeaderEpoch))
	dst = binary.AppendVarint(binary.AppendVarint(dst, record.ProducerID), int64(record.ProducerEpoch))
	dst = appendBytes(appendBytes(binary.AppendVarint(dst, record.Timestamp.UnixMilli()), record.Key), record.Value)
	for _, header := range record.Headers {
		dst = appendBytes(append(binary.AppendVarint(dst, int64(len(header.Key))), header.Key...), header.Value)
	}
	return dst
}

// appendBytes preserves the difference between nil and empty.
func appendBytes(dst, data []byte) []byte {
	if data == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

// decoder is the unread part of an entry that this process has encoded.
type decoder []byte

// record decodes the result of appendRecord. The bytes of the record alias the entry.
func (d *decoder) record(into *kgo.Record) {
	attributes := d.number()
	into.Attrs = kgo.NewRecordAttrs(kgo.RecordAttrsOpts{
		Codec: kgo.CompressionCodecType(attributes & codecMask), TimestampType: int8(attributes >> timestampTypeShift),
		Transactional: attributes&transactionalBit != 0,
	})
	into.LeaderEpoch, into.ProducerID, into.ProducerEpoch = int32(d.number()), d.number(), int16(d.number())
	into.Timestamp = time.UnixMilli(d.number())
	into.Key, into.Value, into.Headers = d.bytes(), d.bytes(), into.Headers[:0]
	for len(*d) > 0 {
		into.Headers = append(into.Headers, kgo.RecordHeader{Key: string(d.bytes()), Value: d.bytes()})
	}
}

func (d *decoder) number() int64 {
	number, size := binary.Varint(*d)
	*d = (*d)[size:]
	return number
}

func (d *decoder) bytes() (data []byte) {
	if size := d.number(); size >= 0 {
		data, *d = (*d)[:size], (*d)[size:]
	}
	return data
}
