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

// TimestampAt estimates the timestamp of the record at offset, in Unix milliseconds, from the header of its batch. If
// that batch is only in the bucket, it uses the first local batch instead. ok is false if no committed batch can be
// read.
func (m *Manager) TimestampAt(tp kafka.TopicPartition, offset int64) (timestamp int64, ok bool) {
	log, ok := m.log(tp)
	if !ok {
		return 0, false
	}
	found, err := log.Read(storage.ReadRequest{
		Offset: max(offset, log.LocalLogStartOffset()), AtLeastOne: true, UpTo: log.HighWatermark(),
	})
	if err != nil {
		return 0, false
	}
	defer found.Region.Release()
	var header [record.HeaderSize]byte
	if n, err := found.Region.ReadAt(header[:], 0); err != nil || n < len(header) {
		return 0, false
	}
	batch := record.Batch(header[:])
	if batch.TimestampType() == record.LogAppendTime || batch.HasDeleteHorizon() {
		return batch.MaxTimestamp(), true // in such a batch, the base timestamp is not the first record's timestamp
	}
	return batch.BaseTimestamp(), true
}
