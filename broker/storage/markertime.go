package storage

import (
	"slices"

	"github.com/firnlog/firn/broker/record"
)

// oldestMarkerTimestamp is the timestamp of a marker that follows no local batch. A segment that has only this marker
// expires at once. Without a timestamp it would expire by its append time, and keep all later segments until then.
const oldestMarkerTimestamp = 0

// MarkerTimestamp returns a timestamp with which a producer's next transaction marker does not change when any record
// expires. It is that of the producer's last batch or, if none is known, the largest one of the newest segment that is
// not empty. See docs/internals/decisions/0096.
func (l *Log) MarkerTimestamp(producerID int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch state := &l.active().state; {
	case state.Size == 0 || state.FirstTimestamp >= 0:
	case state.MaxTimestamp < 0:
		return record.NoTimestamp // the segment must still expire by its append time
	default:
		return l.NowMs() // only the marker keeps the records without timestamps from expiring with the old ones
	}
	if p := l.producers.producers[producerID]; p != nil && p.count > 0 {
		return p.batches[p.count-1].timestamp
	}
	for _, s := range slices.Backward(l.segments) {
		if s.state.Size > 0 {
			return s.state.MaxTimestamp
		}
	}
	return oldestMarkerTimestamp
}
