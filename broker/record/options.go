package record

import "math"

// Options are the topic settings and request parameters for validating a batch.
type Options struct {
	// MaxBytes is max.message.bytes. It limits the compressed size of the batch, both as received and after any
	// recompression.
	MaxBytes int32
	// MaxRecordBytes is max.decompressed.message.bytes, the limit on the length of one record in a compressed batch.
	// MaxBytes already limits uncompressed batches. 0 means no limit.
	MaxRecordBytes     int32
	TimestampLogAppend bool  // message.timestamp.type=LogAppendTime
	Now                int64 // the broker's clock, ms since 1970
	BeforeMaxMs        int64 // message.timestamp.before.max.ms: how far behind Now a CreateTime may be
	AfterMaxMs         int64 // message.timestamp.after.max.ms: how far ahead of Now a CreateTime may be
	RequireKeys        bool  // the topic is compacted
	Target             Target
	// HeaderOnly is set for firn.record.validation=header. Only the header, checksum and size are checked, and the
	// header's timestamps are trusted. It has no effect if RequireKeys is set.
	HeaderOnly     bool
	RequestVersion int16 // the Produce version; zstd requires 7
}

// Target represents a topic's compression.type: the codec in which batches are stored. The zero value keeps the
// producer's codec.
type Target struct {
	recode bool
	codec  Codec
	level  int
}

// KeepCodec returns the Target for compression.type=producer, which never recompresses a batch.
func KeepCodec() Target { return Target{} }

// Recode returns a Target that recompresses batches with codec, unless they already use it. level is the value of
// compression.CODEC.level; snappy ignores it.
func Recode(codec Codec, level int) Target { return Target{recode: true, codec: codec, level: level} }

// AnyOptions returns options that validate only a batch's structure, with no limits on size or timestamps.
func AnyOptions() Options {
	return Options{
		MaxBytes:       math.MaxInt32,
		BeforeMaxMs:    math.MaxInt64,
		AfterMaxMs:     math.MaxInt64,
		RequestVersion: math.MaxInt16,
	}
}

// Summary holds the properties of a validated batch that the log needs to append it.
type Summary struct {
	Count        int32   // number of records; a produced batch has no offset gaps
	MinTimestamp Minimum // unknown under CreateTime if HeaderOnly skipped the records
	MaxTimestamp int64
	// MaxTimestampOffsetDelta is the offset delta of the first record with the largest timestamp, which ListOffsets
	// returns (KAFKA-16310). Under LogAppendTime it is 0. Under CreateTime, if HeaderOnly skipped the records, it is the
	// last offset delta. A Kafka-compatible time index needs Batch.LastOffset instead (KAFKA-16341).
	MaxTimestampOffsetDelta int32
	Size                    int
	Rewritten               bool // true if the batch was recompressed into new memory
}

// recodes reports whether b must be recompressed because the topic requires a different codec.
func (t Target) recodes(b Batch) bool { return t.recode && t.codec != b.Codec() }

// timestampType returns the timestamp type with which the batch is stored.
func (o Options) timestampType() TimestampType {
	if o.TimestampLogAppend {
		return LogAppendTime
	}
	return CreateTime
}
