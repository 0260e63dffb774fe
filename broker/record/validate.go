package record

import (
	"errors"

	"github.com/firnlog/firn/internal/kafka"
)

// Validator validates produced batches by the rules of Kafka 4's ProduceRequest and LogValidator classes. It is safe
// for concurrent use.
type Validator struct {
	sources         sources
	compressors     compressors
	maxDecompressed int64 // the decompressed size limit for batches that are validated as a stream
	maxRecoded      int64 // the decompressed size limit for batches that are held in memory for recompression
}

// NewValidator returns a Validator with the default decompression limits.
func NewValidator() *Validator {
	return &Validator{maxDecompressed: maxDecompressed, maxRecoded: maxRecodeBytes}
}

// zstdSince is the first Produce version that allows zstd.
const zstdSince = 7

// Validate checks one partition's data from a Produce request, which must be exactly one batch. It may modify data to
// correct the max timestamp, timestamp type and checksum. The returned batch aliases data unless Summary.Rewritten is
// set. Offsets and the leader epoch are assigned later, by the append. An error wraps the Kafka error code for the
// client, and an *InvalidRecordsError also lists the invalid records.
func (v *Validator) Validate(data []byte, opts Options) (Batch, Summary, error) {
	batch, rest, err := firstBatch(data)
	if err != nil {
		return nil, Summary{}, err
	}
	if err := checkHeader(batch, opts); err != nil {
		return nil, Summary{}, err
	}
	if len(rest) > 0 {
		return nil, Summary{}, invalid("%w: %d bytes follow the first batch", ErrNotOneBatch, len(rest))
	}
	if opts.Target.recodes(batch) {
		return v.recode(batch, opts)
	}
	summary, err := v.checkRecords(batch, opts)
	if err != nil {
		return nil, Summary{}, err
	}
	if batch.setTimestamps(opts.timestampType(), summary.MaxTimestamp) {
		batch.updateCRC()
	}
	return batch, summary, nil
}

// firstBatch splits the first batch off data, and rejects old message formats.
func firstBatch(data []byte) (batch Batch, rest []byte, err error) {
	if len(data) > atMagic && (data[atMagic] == 0 || data[atMagic] == 1) {
		return nil, nil, invalid("%w, but is a message set of format version %d", ErrNotOneBatch, data[atMagic])
	}
	batch, rest, err = Next(data)
	if errors.Is(err, ErrShort) {
		return nil, nil, invalid("%w, but has only %d bytes of one", ErrNotOneBatch, len(data))
	}
	return batch, rest, err
}

// checkHeader validates the header fields, size and checksum of a produced batch without decoding its records.
func checkHeader(b Batch, opts Options) error {
	if codec := b.Codec(); !codec.Known() || codec == Zstd && opts.RequestVersion < zstdSince {
		return rejected(kafka.UnsupportedCompressionType, "%s is not supported in Produce version %d",
			codec, opts.RequestVersion)
	}
	if base := b.BaseOffset(); base != 0 {
		return invalid("the base offset of a produced batch must be 0, not %d", base)
	}
	if len(b) > int(opts.MaxBytes) {
		return tooLarge(len(b), opts.MaxBytes)
	}
	if err := b.VerifyCRC(); err != nil {
		return err
	}
	if b.IsControl() {
		return invalid("clients may not write control records")
	}
	// count is checked first, so that count-1 cannot overflow.
	count, last := b.Count(), b.LastOffsetDelta()
	if count <= 0 || last < 0 || last != count-1 {
		return invalid("record count %d does not match last offset delta %d", count, last)
	}
	if b.TimestampType() == LogAppendTime {
		return rejected(kafka.InvalidTimestamp, "producers may not set the timestamp type LogAppendTime")
	}
	return checkProducer(b)
}

// checkProducer checks that a batch with a producer id has an epoch and a sequence, and that a transactional batch
// has a producer id.
func checkProducer(b Batch) error {
	if !b.HasProducerID() {
		if b.IsTransactional() {
			return invalid("a transactional batch has no producer id")
		}
		return nil
	}
	if b.BaseSequence() < 0 {
		return invalid("producer id %d has sequence %d", b.ProducerID(), b.BaseSequence())
	}
	if b.ProducerEpoch() < 0 {
		return rejected(kafka.InvalidProducerEpoch, "producer id %d has epoch %d", b.ProducerID(), b.ProducerEpoch())
	}
	return nil
}

func tooLarge(size int, maxBytes int32) error {
	return rejected(kafka.MessageTooLarge, "the batch has %d bytes, more than max.message.bytes=%d", size, maxBytes)
}

// checkRecords validates the records unless HeaderOnly allows skipping them. Compressed records are streamed.
func (v *Validator) checkRecords(b Batch, opts Options) (Summary, error) {
	if opts.HeaderOnly && !opts.RequireKeys {
		return headerSummary(b, opts)
	}
	if b.Codec() == None {
		return checkEncoded(b, b.Records(), opts)
	}
	source := v.sources.get()
	defer v.sources.put(source)
	if err := source.reset(b.Codec(), b.Records(), v.maxDecompressed); err != nil {
		return Summary{}, undecodable(err)
	}
	return check(b, &cursor{source: source}, opts)
}

// checkEncoded validates encoded, the uncompressed records of b, regardless of HeaderOnly.
func checkEncoded(b Batch, encoded []byte, opts Options) (Summary, error) {
	return check(b, &cursor{piece: encoded}, opts)
}

func check(b Batch, records *cursor, opts Options) (Summary, error) {
	if b.Codec() != None {
		records.maxRecord = uint64(opts.MaxRecordBytes)
	}
	rules := newRecordCheck(b, opts)
	if err := rules.walk(records, b.Count()); err != nil {
		return Summary{}, err
	}
	if err := rules.err(); err != nil {
		return Summary{}, err
	}
	summary := Summary{
		Count:                   b.Count(),
		MinTimestamp:            Minimum{Ms: rules.minTimestamp, Known: true},
		MaxTimestamp:            rules.maxTimestamp,
		MaxTimestampOffsetDelta: rules.maxTimestampIndex,
		Size:                    len(b),
	}
	return summary.appended(opts), nil
}

// headerSummary builds the summary from the header alone, and validates only the header's timestamps.
func headerSummary(b Batch, opts Options) (Summary, error) {
	summary := Summary{
		Count:                   b.Count(),
		MaxTimestamp:            b.MaxTimestamp(),
		MaxTimestampOffsetDelta: b.LastOffsetDelta(),
		Size:                    len(b),
	}
	rules := newRecordCheck(b, opts)
	for _, timestamp := range [...]int64{b.BaseTimestamp(), b.MaxTimestamp()} {
		if !rules.inBounds(timestamp) {
			return Summary{}, rejected(kafka.InvalidTimestamp, "%s", rules.outOfBounds(timestamp))
		}
	}
	return summary.appended(opts), nil
}

// appended returns the summary with its timestamps replaced by opts.Now if the topic uses LogAppendTime, and otherwise
// unchanged.
func (s Summary) appended(opts Options) Summary {
	if opts.TimestampLogAppend {
		s.MinTimestamp, s.MaxTimestamp, s.MaxTimestampOffsetDelta = MinimumOf(opts.Now), opts.Now, 0
	}
	return s
}

func undecodable(err error) error {
	if errors.Is(err, errTooMuch) {
		return rejected(kafka.MessageTooLarge, "%w", err)
	}
	return invalid("the records cannot be decompressed: %w", err)
}
