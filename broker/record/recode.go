package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/firnlog/firn/broker/record/greedy"
	"github.com/firnlog/firn/internal/kafka"
)

// maxRecodeBytes limits the decompressed size of a batch that is recompressed. Unlike validation, recompression holds
// the whole batch in memory. If the topic stores batches uncompressed, Options.MaxBytes is the limit instead.
const maxRecodeBytes = 128 << 20

// recode validates the records of a batch, and returns a copy of the batch that is compressed with the topic's codec.
// The encoded records themselves are unchanged.
func (v *Validator) recode(b Batch, opts Options) (Batch, Summary, error) {
	encoded, err := v.decompress(b, opts)
	if err != nil {
		return nil, Summary{}, err
	}
	summary, err := v.checkDecompressed(b, encoded, opts)
	if err != nil {
		return nil, Summary{}, err
	}
	compressor := v.compressors.get()
	defer v.compressors.put(compressor)
	recoded := append(make([]byte, 0, len(b)), b[:HeaderSize]...)
	recoded, err = compressor.append(recoded, encoded, opts.Target.codec, opts.Target.level)
	if err != nil {
		return nil, Summary{}, rejected(kafka.UnknownServerError, "compress with %s: %w", opts.Target.codec, err)
	}
	if len(recoded) > int(opts.MaxBytes) {
		return nil, Summary{}, tooLarge(len(recoded), opts.MaxBytes)
	}
	batch := Batch(recoded)
	binary.BigEndian.PutUint32(batch[atLength:], uint32(len(batch)-LogOverhead))
	batch.setCodec(opts.Target.codec)
	batch.setTimestamps(opts.timestampType(), summary.MaxTimestamp)
	batch.updateCRC()
	summary.Size, summary.Rewritten = len(batch), true
	return batch, summary, nil
}

// checkDecompressed is like checkRecords, but takes the records already decompressed.
func (v *Validator) checkDecompressed(b Batch, encoded []byte, opts Options) (Summary, error) {
	if opts.HeaderOnly && !opts.RequireKeys {
		return headerSummary(b, opts)
	}
	return checkEncoded(b, encoded, opts)
}

// decompress returns the uncompressed, encoded records of a batch. They alias b if it is not compressed.
func (v *Validator) decompress(b Batch, opts Options) ([]byte, error) {
	if b.Codec() == None {
		return b.Records(), nil
	}
	limit := v.maxRecoded
	if opts.Target.codec == None {
		limit = int64(opts.MaxBytes)
	}
	source := v.sources.get()
	defer v.sources.put(source)
	encoded, err := source.appendAll(nil, b.Codec(), b.Records(), limit)
	if err != nil {
		return nil, undecodable(err)
	}
	return encoded, nil
}

// appendAll decompresses data and appends it to dst.
func (s *source) appendAll(dst []byte, codec Codec, data []byte, limit int64) ([]byte, error) {
	if err := s.reset(codec, data, limit); err != nil {
		return dst, err
	}
	for {
		piece, err := s.next()
		if errors.Is(err, io.EOF) {
			return dst, nil
		}
		if err != nil {
			return dst, err
		}
		dst = append(dst, piece...)
	}
}

// setCodec sets the codec in the attributes. The caller must update the checksum.
func (b Batch) setCodec(codec Codec) {
	attributes := b.Attributes()&knownAttributes&^codecMask | int16(codec)
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(attributes))
}

// InLZ4 returns a copy of the iterator's batch, as a topic with compression.type=lz4 would store it.
func (it *Iterator) InLZ4() Batch {
	batch := Batch(new(greedy.Compressor).Append(bytes.Clone(it.batch[:HeaderSize]), it.encoded, greedy.LZ4))
	binary.BigEndian.PutUint32(batch[atLength:], uint32(len(batch)-LogOverhead))
	batch.setCodec(LZ4)
	batch.updateCRC()
	return batch
}
