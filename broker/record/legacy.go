package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
)

// A message of formats 0 and 1, which Kafka wrote before 0.11 (all integers big-endian):
//
//	offset int64 | length int32 | CRC-32 (IEEE) of the rest | magic int8 | attributes int8 |
//	timestamp int64, only in format 1 | key length int32 | key | value length int32 | value
//
// A message with a codec is a wrapper: its value is a compressed sequence of messages, and its offset is that of the
// last one. Their offsets are absolute in format 0 and relative in format 1.
const (
	atLegacyCRC        = LogOverhead
	atLegacyAttributes = atMagic + 1
	atLegacyBody       = atLegacyAttributes + 1
	legacyLengthSize   = 4
	legacyTimeSize     = 8
	minLegacySize      = atLegacyBody + 2*legacyLengthSize

	// maxLegacyDecompressed limits the decompressed size of one compressed message. ConvertLegacy also stops once it has
	// decompressed this much in total. It is four times the default buffer.memory of a Java producer.
	maxLegacyDecompressed = 128 << 20
)

// IsLegacy reports whether data starts with a message of format 0 or 1.
func IsLegacy(data []byte) bool { return len(data) >= PrefixSize && data[atMagic] < Magic }

// ConvertLegacy converts the messages of formats 0 and 1 in fetched data to batches of format 2. It returns data itself
// if there are none. Batches of format 2 are copied without verification.
//
// Each uncompressed message or compressed message set becomes one batch, so batch boundaries do not depend on where a
// fetch starts or ends. Offsets, timestamps and codecs are preserved. The batches have no leader epoch and no producer
// id.
//
// Conversion stops early at an incomplete entry, or once maxLegacyDecompressed bytes have been decompressed. If an
// entry is corrupt, the batches before it are returned with a *CorruptError.
func ConvertLegacy(data []byte) ([]byte, error) {
	rest := data
	for !IsLegacy(rest) {
		var err error
		if _, rest, err = Next(rest); err != nil {
			return data, nil // no legacy message was found; the caller detects any truncation or corruption when it parses data
		}
	}
	c := legacyConverter{limit: maxLegacyDecompressed}
	return c.convert(data)
}

type legacyConverter struct {
	limit        int64
	decompressed int64
	source       source
	inner        []byte // the decompressed message set from the value of a compressed message
	builder      Builder
}

func (c *legacyConverter) convert(data []byte) ([]byte, error) {
	converted := make([]byte, 0, len(data))
	for rest := data; c.decompressed < c.limit; {
		batch, next, err := c.next(rest)
		if errors.Is(err, ErrShort) {
			break
		}
		if err != nil {
			reason := fmt.Sprintf("message at offset %d: %v", Batch(rest).BaseOffset(), err)
			return converted, &CorruptError{Position: len(data) - len(rest), Reason: reason}
		}
		converted, rest = append(converted, batch...), next
	}
	return converted, nil
}

// next returns the first entry of data as a batch, which is valid until the following call.
func (c *legacyConverter) next(data []byte) (Batch, []byte, error) {
	if !IsLegacy(data) {
		return Next(data)
	}
	m, rest, err := nextLegacy(data)
	if err != nil {
		return nil, nil, err
	}
	if m.codec != None {
		batch, err := c.unwrap(m)
		return batch, rest, err
	}
	c.begin(m, m.offset)
	c.builder.Append(m.timestamp, m.key, m.value)
	return c.builder.Build(), rest, nil
}

// begin starts the batch for m. Unlike Builder.Reset it reuses the memory of the previous batch.
func (c *legacyConverter) begin(m legacyMessage, baseOffset int64) {
	opts := PlainProducer()
	opts.BaseOffset, opts.Codec, opts.TimestampType = baseOffset, m.codec, m.timestampType
	b := &c.builder
	b.opts, b.data = opts, slices.Grow(b.data[:0], HeaderSize)[:HeaderSize]
	b.count, b.lastDelta, b.maxTimestamp = 0, -1, math.MinInt64
}

func (c *legacyConverter) unwrap(wrapper legacyMessage) (Batch, error) {
	if err := c.decompress(wrapper); err != nil {
		return nil, fmt.Errorf("decompress with %s: %w", wrapper.codec, err)
	}
	var first, last int64 = 0, -1
	for rest := c.inner; len(rest) > 0; {
		m, next, err := nextLegacy(rest)
		switch {
		case errors.Is(err, ErrShort):
			return nil, errors.New("an inner message is truncated")
		case err != nil:
			return nil, fmt.Errorf("inner message: %w", err)
		case m.codec != None:
			return nil, errors.New("an inner message is compressed again")
		case last < 0:
			first = m.offset
			c.begin(wrapper, first)
		}
		if m.offset <= last || m.offset > wrapper.offset || m.offset-first > math.MaxInt32 {
			return nil, fmt.Errorf("inner offset %d is out of order or range", m.offset)
		}
		if wrapper.timestampType == LogAppendTime {
			m.timestamp = wrapper.timestamp
		}
		c.builder.AppendAt(int32(m.offset-first), m.timestamp, m.key, m.value)
		last, rest = m.offset, next
	}
	switch {
	case last < 0:
		return nil, errors.New("the compressed message is empty")
	case wrapper.magic == 0 && last != wrapper.offset:
		return nil, fmt.Errorf("the last inner message has offset %d", last)
	}
	batch := c.builder.Build()
	batch.SetBaseOffset(wrapper.offset - (last - first))
	return batch, nil
}

func (c *legacyConverter) decompress(wrapper legacyMessage) (err error) {
	value := wrapper.value
	if wrapper.codec == LZ4 && wrapper.magic == 0 {
		value = withLZ4HeaderChecksum(value)
	}
	c.inner, err = c.source.appendAll(c.inner[:0], wrapper.codec, value, c.limit)
	c.decompressed += int64(len(c.inner))
	return err
}

// withLZ4HeaderChecksum returns a copy of frame with a correct header checksum. In format 0, Kafka computed it over the
// wrong bytes (KIP-57). The message's CRC covers the frame.
func withLZ4HeaderChecksum(frame []byte) []byte {
	at := lz4AtDescriptor + 1
	if len(frame) > at && frame[lz4AtFlags]&lz4ContentSize != 0 {
		at += lz4ContentSizeLen
	}
	if len(frame) <= at {
		return frame
	}
	frame = slices.Clone(frame)
	frame[at] = lz4HeaderChecksum(frame[lz4AtFlags:at])
	return frame
}

type legacyMessage struct {
	offset        int64
	magic         byte
	codec         Codec
	timestampType TimestampType
	timestamp     int64
	key, value    []byte // nil for a null key or value
}

// nextLegacy decodes and verifies the first message of data. It returns ErrShort if data ends inside it.
func nextLegacy(data []byte) (m legacyMessage, rest []byte, err error) {
	if len(data) < PrefixSize {
		return m, nil, ErrShort
	}
	size := Batch(data).Size()
	if size < minLegacySize {
		return m, nil, fmt.Errorf("size %d is smaller than a message", size)
	}
	if size > len(data) {
		return m, nil, ErrShort
	}
	stored, computed := binary.BigEndian.Uint32(data[atLegacyCRC:]), crc32.ChecksumIEEE(data[atMagic:size])
	attributes, body := data[atLegacyAttributes], data[atLegacyBody:size]
	m = legacyMessage{
		offset: Batch(data).BaseOffset(), magic: data[atMagic], codec: Codec(attributes & codecMask), timestamp: NoTimestamp,
	}
	switch {
	case stored != computed:
		return m, nil, fmt.Errorf("stored checksum is %08x but the computed checksum is %08x", stored, computed)
	case m.magic >= Magic || m.codec > LZ4:
		return m, nil, fmt.Errorf("format %d with %s is invalid here", m.magic, m.codec)
	case m.offset < 0 || m.offset == math.MaxInt64:
		return m, nil, fmt.Errorf("offset %d is out of range", m.offset)
	}
	if m.magic == 1 {
		m.timestamp, body = int64(binary.BigEndian.Uint64(body)), body[legacyTimeSize:]
		if attributes&logAppendTimeBit != 0 {
			m.timestampType = LogAppendTime
		}
	}
	var hasKey, hasValue bool
	m.key, body, hasKey = cutLegacyBytes(body)
	m.value, body, hasValue = cutLegacyBytes(body)
	if !hasKey || !hasValue || len(body) > 0 {
		return m, nil, errors.New("the lengths of key and value do not match the message's size")
	}
	return m, data[size:], nil
}

func cutLegacyBytes(data []byte) (field, rest []byte, ok bool) {
	if len(data) < legacyLengthSize {
		return nil, nil, false
	}
	length, rest := int(int32(binary.BigEndian.Uint32(data))), data[legacyLengthSize:]
	switch {
	case length < 0:
		return nil, rest, true
	case length > len(rest):
		return nil, nil, false
	}
	return rest[:length], rest[length:], true
}
