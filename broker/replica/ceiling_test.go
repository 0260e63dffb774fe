package replica

import (
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// belowCeiling returns a leader in epoch 5 with one record of epoch 1, and the ceiling 1000.
func belowCeiling(t *testing.T) (*Manager, *Partition) {
	t.Helper()
	m := onDisk(t, Options{BrokerID: 1})
	appendAs(t, m, 1)
	id := kafka.TopicIDPartition{ID: kafka.TopicID{1}}
	return m, m.follow(t, replicated(5, 1).WithTier(id, &image.TierState{Ceiling: 1000}))
}

func TestOnlyRecordsSkipToTheCeiling(t *testing.T) {
	m, p := belowCeiling(t)
	marker := Marker{TopicPartition: p.topicPartition, ProducerID: 7, Type: record.Abort}
	if err := m.WriteMarkers(t.Context(), []Marker{marker}, time.Minute)[0]; err != nil || p.log.EndOffset() != 2 {
		t.Fatalf("after a marker, the log ends at offset %d: %v", p.log.EndOffset(), err)
	}
	if first, second := appendTo(t, p)-1, appendTo(t, p)-1; first != 1000 || second != 1001 {
		t.Errorf("the records have the offsets %d and %d", first, second)
	}
}

func TestAFetchUpToTheCeilingWaitsForTheFirstNewBatch(t *testing.T) {
	m, p := belowCeiling(t)
	read := func(offset int64, lastEpoch kafka.LeaderEpoch) FetchResult {
		result, _ := p.ReadCommitted(t.Context(), offset, lastEpoch, 1<<20)
		return result
	}
	for offset, want := range map[int64]kafka.Errno{2: kafka.None, 1000: kafka.None, 1001: kafka.OffsetOutOfRange} {
		result, _ := m.read(&FetchPartition{
			Partition: p, Offset: offset, CurrentLeaderEpoch: 5, LastFetchedEpoch: kafka.NoLeaderEpoch,
		}, &FetchParams{}, 1<<20, true)
		if kafka.CodeOf(result.Err) != want || want == kafka.None && result.HighWatermark != 1 {
			t.Errorf("a fetch from offset %d gets %+v", offset, result)
		}
	}
	for range 2 { // before and after the first new batch
		if diverging := read(500, 1).Diverging; diverging == nil || diverging.EndOffset != 1 {
			t.Errorf("a reader with a leader epoch is told of the divergence %+v", diverging)
		}
		appendTo(t, p)
	}
	if data := read(500, kafka.NoLeaderEpoch).Data; len(data) == 0 || record.Batch(data).BaseOffset() != 1000 {
		t.Errorf("a fetch from the gap gets %x", data)
	}
}

func TestTheCeilingOfALinkedPartitionWaitsForItsPromotion(t *testing.T) {
	for state, want := range map[image.LinkState]int64{image.LinkCopying: 0, image.LinkOpen: 1000} {
		s := leadership{tier: &image.TierState{Ceiling: 1000}, link: &image.TopicLink{State: state}}
		if got := s.ceiling(); got != want {
			t.Errorf("in state %v, the ceiling is %d, want %d", state, got, want)
		}
	}
}
