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
// that batch is only in the bucket, it uses the first local batch instead. It skips transaction markers, unless no
// record follows. ok is false if no committed batch can be read.
func (m *Manager) TimestampAt(tp kafka.TopicPartition, offset int64) (timestamp int64, ok bool) {
	log, found := m.log(tp)
	if !found {
		return 0, false
	}
	var header [record.HeaderSize]byte
	batch := record.Batch(header[:])
	for range maxMarkers + 1 {
		if !readHeader(log, offset, batch) {
			break
		}
		timestamp, ok = batch.BaseTimestamp(), true
		if batch.TimestampType() == record.LogAppendTime || batch.HasDeleteHorizon() {
			timestamp = batch.MaxTimestamp() // in such a batch, the base timestamp is not the first record's timestamp
		}
		if offset = batch.NextOffset(); !batch.IsControl() {
			break
		}
	}
	return timestamp, ok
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
