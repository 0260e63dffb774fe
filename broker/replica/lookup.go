package replica

import (
	"bytes"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// log returns a partition's local log, or false if this broker has none.
func (m *Manager) log(tp kafka.TopicPartition) (*storage.Log, bool) {
	p, err := m.Partition(tp)
	if err != nil {
		return nil, false
	}
	log, err := p.Log()
	return log, err == nil
}

// Bounds returns the log start offset and the high watermark of a partition that has a log here.
func (m *Manager) Bounds(tp kafka.TopicPartition) (start, highWatermark int64, ok bool) {
	log, ok := m.log(tp)
	if !ok {
		return 0, 0, false
	}
	return log.VisibleStartOffset(), log.HighWatermark(), true
}

// maxMarkers limits the consecutive transaction markers that TimestampAt skips, at one read each.
const maxMarkers = 64

// maxTimedBytes limits the size of a batch, also decompressed, in which TimestampAt looks for a record.
const maxTimedBytes = 16 << 20

// TimestampAt returns the timestamp of the record at offset, in Unix milliseconds. It takes it from the header of the
// record's batch if that is close enough. If the batch is only in the bucket, it uses the first local batch instead. It
// skips transaction markers. If no record follows them, it returns the time of the last append. ok is false if no
// committed record can be found.
func (m *Manager) TimestampAt(tp kafka.TopicPartition, offset int64) (timestamp int64, ok bool) {
	log, found := m.log(tp)
	if !found {
		return 0, false
	}
	var header [record.HeaderSize]byte
	batch := record.Batch(header[:])
	for markers := range maxMarkers + 1 {
		switch found := readStart(log, offset, batch); {
		case !found && markers == 0:
			return 0, false
		case !found: // the marker of an import may be years old, but its reader is not behind
			timestamp = batch.MaxTimestamp()
			for _, segment := range log.Segments() {
				timestamp = max(timestamp, segment.LastAppendedAt)
			}
			return timestamp, true
		case batch.IsControl():
			offset = batch.NextOffset()
		case batch.TimestampType() == record.LogAppendTime || batch.HasDeleteHorizon():
			return batch.MaxTimestamp(), true // in such a batch, the base timestamp is not the first record's timestamp
		case offset > batch.BaseOffset() && isLong(batch, log.NowMs()):
			return recordTimestamp(log, offset, batch)
		default:
			return batch.BaseTimestamp(), true
		}
	}
	return 0, false
}

// isLong reports whether a batch spans over a second and over 1% of its age, as those of an import can. The header of
// any other batch tells the age of its records well enough.
func isLong(header record.Batch, nowMs int64) bool {
	return header.MaxTimestamp()-header.BaseTimestamp() > max(1000, (nowMs-header.MaxTimestamp())/100)
}

// recordTimestamp reads the batch with the given header, and returns the timestamp of its first record from offset on.
func recordTimestamp(log *storage.Log, offset int64, header record.Batch) (timestamp int64, ok bool) {
	if header.Size() > maxTimedBytes {
		return 0, false
	}
	batch, records := make(record.Batch, header.Size()), record.Iterator{MaxDecompressed: maxTimedBytes}
	// The cleaner may have replaced the batch since its header was read.
	if !readStart(log, offset, batch) || !bytes.HasPrefix(batch, header) || records.Reset(batch) != nil {
		return 0, false
	}
	for records.Next() {
		if records.Offset() >= offset {
			return records.Timestamp(), true
		}
	}
	return header.MaxTimestamp(), records.Err() == nil // compaction has removed the batch's last records
}

// readStart fills into with the start of the first committed local batch that ends after offset.
func readStart(log *storage.Log, offset int64, into []byte) bool {
	found, err := log.Read(storage.ReadRequest{
		Offset: max(offset, log.LocalLogStartOffset()), AtLeastOne: true, UpTo: log.HighWatermark(),
	})
	if err != nil {
		return false
	}
	defer found.Region.Release()
	n, err := found.Region.ReadAt(into, 0)
	return err == nil && n == len(into)
}
