package replica

import (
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

// TimestampAt estimates the timestamp of the record at offset, in Unix milliseconds, from the header of its batch. If
// that batch is only in the bucket, it uses the first local batch instead. It skips transaction markers. If no
// record follows them, it returns the time of the last append. ok is false if no committed record can be found.
func (m *Manager) TimestampAt(tp kafka.TopicPartition, offset int64) (timestamp int64, ok bool) {
	log, found := m.log(tp)
	if !found {
		return 0, false
	}
	var header [record.HeaderSize]byte
	batch := record.Batch(header[:])
	for markers := range maxMarkers + 1 {
		switch found := readHeader(log, offset, batch); {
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
		default:
			return batch.BaseTimestamp(), true
		}
	}
	return 0, false
}

// readHeader reads the header of the first committed local batch that ends after offset.
func readHeader(log *storage.Log, offset int64, header []byte) bool {
	found, err := log.Read(storage.ReadRequest{
		Offset: max(offset, log.LocalLogStartOffset()), AtLeastOne: true, UpTo: log.HighWatermark(),
	})
	if err != nil {
		return false
	}
	defer found.Region.Release()
	n, err := found.Region.ReadAt(header, 0)
	return err == nil && n == len(header)
}
