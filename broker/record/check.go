package record

import (
	"fmt"
	"math"

	"github.com/firnlog/firn/internal/kafka"
)

// recordCheck validates the records of a batch one by one, and finds the smallest and largest timestamps.
type recordCheck struct {
	baseTimestamp     int64
	oldest, newest    int64 // the allowed range of CreateTime timestamps
	requireKeys       bool
	index             int32 // index of the next record
	minTimestamp      int64 // the smallest timestamp other than NoTimestamp; math.MaxInt64 if there is none
	maxTimestamp      int64
	maxTimestampIndex int32
	rejections        *InvalidRecordsError // nil until a record is rejected
}

func newRecordCheck(b Batch, opts Options) recordCheck {
	check := recordCheck{
		baseTimestamp: b.BaseTimestamp(),
		oldest:        math.MinInt64,
		newest:        math.MaxInt64,
		requireKeys:   opts.RequireKeys,
		minTimestamp:  math.MaxInt64,
		maxTimestamp:  NoTimestamp,
	}
	// Under LogAppendTime the broker's time replaces the producer's, which is therefore not validated.
	if !opts.TimestampLogAppend {
		check.oldest, check.newest = timestampBounds(opts)
	}
	return check
}

// timestampBounds returns the oldest and the newest CreateTime that a topic accepts.
func timestampBounds(opts Options) (oldest, newest int64) {
	oldest, newest = math.MinInt64, math.MaxInt64
	if opts.Now >= math.MinInt64+opts.BeforeMaxMs && opts.BeforeMaxMs != math.MaxInt64 {
		oldest = opts.Now - opts.BeforeMaxMs
	}
	if opts.Now <= math.MaxInt64-opts.AfterMaxMs {
		newest = opts.Now + opts.AfterMaxMs
	}
	return oldest, newest
}

// record validates the next record. A returned error ends the validation. A record with a missing key or an
// out-of-range timestamp is added to rejections instead, so that one response can report several such records.
func (c *recordCheck) record(offsetDelta int32, timestampDelta int64, hasKey bool) error {
	if offsetDelta != c.index {
		return invalid("record %d has offset delta %d", c.index, offsetDelta)
	}
	timestamp := c.baseTimestamp + timestampDelta
	if timestamp < c.minTimestamp && timestamp != NoTimestamp {
		c.minTimestamp = timestamp
	}
	if timestamp > c.maxTimestamp {
		c.maxTimestamp, c.maxTimestampIndex = timestamp, c.index
	}
	if c.requireKeys && !hasKey {
		c.reject(kafka.InvalidRecord, "a compacted topic does not accept records without a key")
	} else if !c.inBounds(timestamp) {
		c.reject(kafka.InvalidTimestamp, c.outOfBounds(timestamp))
	}
	c.index++
	return nil
}

// inBounds reports whether a timestamp is in the allowed range. As in Kafka, NoTimestamp is always allowed.
func (c *recordCheck) inBounds(timestamp int64) bool {
	return timestamp >= c.oldest && timestamp <= c.newest || timestamp == NoTimestamp
}

func (c *recordCheck) outOfBounds(timestamp int64) string {
	return fmt.Sprintf("timestamp %d is not between %d and %d", timestamp, c.oldest, c.newest)
}

// reject records an error for the current record. As in Kafka, one bad timestamp makes the batch's error
// INVALID_TIMESTAMP.
func (c *recordCheck) reject(code kafka.Errno, message string) {
	if c.rejections == nil {
		c.rejections = &InvalidRecordsError{Code: code}
	}
	if code == kafka.InvalidTimestamp {
		c.rejections.Code = code
	}
	c.rejections.Total++
	if len(c.rejections.RecordErrors) < maxRecordErrors {
		c.rejections.RecordErrors = append(c.rejections.RecordErrors, RecordError{BatchIndex: c.index, Message: message})
	}
}

// err returns the accumulated record errors, or nil.
func (c *recordCheck) err() error {
	if c.rejections != nil {
		return c.rejections
	}
	return nil
}

// walk validates exactly count records, and fails if more data follows.
func (c *recordCheck) walk(records *cursor, count int32) error {
	var record Record
	for c.index < count {
		records.piece = c.skim(records.piece, count, records.maxRecord)
		if c.index == count {
			break
		}
		if !records.next(&record) {
			return c.malformed(records)
		}
		if err := c.record(record.OffsetDelta, record.TimestampDelta, record.Key != nil); err != nil {
			return err
		}
	}
	if !records.atEnd() {
		return c.malformed(records)
	}
	return nil
}

// malformed rejects a batch whose next record cannot be parsed. The checksum was valid, so the producer wrote these
// bytes. The error is therefore not CORRUPT_MESSAGE, which the producer would retry.
func (c *recordCheck) malformed(records *cursor) error {
	if records.err != nil {
		return undecodable(records.err)
	}
	return invalid("record %d cannot be read: %s", c.index, records.reason)
}
