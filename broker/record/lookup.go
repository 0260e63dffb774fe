package record

import (
	"fmt"
)

// Lookup searches the records of a batch by timestamp. It streams the decompressed data instead of buffering whole
// records, so it need not enforce max.decompressed.message.bytes. Kafka, by contrast, fails lookups of records that
// exceed a lowered limit. A Lookup is safe for concurrent use, and its zero value is ready to use.
type Lookup struct{ sources sources }

// TimestampOffset is the offset and timestamp of a record that a Lookup has found.
type TimestampOffset struct {
	Offset    int64
	Timestamp int64
}

// OffsetForTimestamp finds the first record at or after fromOffset whose timestamp is target or later. The log start
// may lie inside a batch, hence fromOffset.
func (l *Lookup) OffsetForTimestamp(b Batch, target, fromOffset int64) (TimestampOffset, bool, error) {
	var found TimestampOffset
	var ok bool
	err := l.each(b, func(record TimestampOffset) (more bool) {
		if record.Offset >= fromOffset && record.Timestamp >= target {
			found, ok = record, true
		}
		return !ok
	})
	return found, ok, err
}

// MaxTimestamp returns the record with the largest timestamp among those at or after fromOffset, or false if there are
// none. If several share that timestamp, as all do under LogAppendTime, it returns the first (KAFKA-16310).
func (l *Lookup) MaxTimestamp(b Batch, fromOffset int64) (TimestampOffset, bool, error) {
	var found TimestampOffset
	var ok bool
	err := l.each(b, func(record TimestampOffset) (more bool) {
		if record.Offset >= fromOffset && (!ok || record.Timestamp > found.Timestamp) {
			found, ok = record, true
		}
		return true
	})
	return found, ok, err
}

// each visits the records until visit returns false.
func (l *Lookup) each(b Batch, visit func(TimestampOffset) (more bool)) error {
	records := cursor{piece: b.Records()}
	if b.Codec() != None {
		source := l.sources.get()
		defer l.sources.put(source)
		if err := source.reset(b.Codec(), b.Records(), maxDecompressed); err != nil {
			return &CorruptError{Position: atRecords, Reason: "cannot be decompressed: " + err.Error()}
		}
		records = cursor{source: source}
	}
	var record Record
	for i := range b.Count() {
		if !records.next(&record) {
			reason := records.reason
			if records.err != nil {
				reason = records.err.Error()
			}
			return &CorruptError{Position: atRecords, Reason: recordReason(i, reason)}
		}
		if !visit(TimestampOffset{b.BaseOffset() + int64(record.OffsetDelta), b.timestamp(&record)}) {
			return nil
		}
	}
	return nil
}

// timestamp returns a record's timestamp as consumers see it.
func (b Batch) timestamp(record *Record) int64 {
	if b.TimestampType() == LogAppendTime {
		return b.MaxTimestamp()
	}
	return b.BaseTimestamp() + record.TimestampDelta
}

func recordReason(index int32, reason string) string {
	return fmt.Sprintf("record %d: %s", index, reason)
}
