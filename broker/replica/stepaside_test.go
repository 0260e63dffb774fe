package replica

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

// A consumer may have its position from the successor of an isolated leader. It would reset that position after
// OFFSET_OUT_OF_RANGE or an undefined epoch, and then skip or repeat records.
func TestAnIsolatedLeaderDoesNotResetAConsumerThatIsAhead(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	m.follow(t, replicated(0, 2, 1))
	led := replicated(1, 1, 2)
	spec, _ := led.PartitionByID(kafka.TopicIDPartition{ID: kafka.TopicID{1}})
	spec.ISR = spec.Replicas
	p := m.follow(t, led)
	end := p.log.EndOffset()
	for _, isolated := range []bool{true, false} {
		m.Isolate(func(kafka.BrokerID) bool { return isolated }, true)
		fetchAhead, epochAhead := kafka.OffsetOutOfRange, kafka.None
		if isolated {
			fetchAhead, epochAhead = kafka.NotLeaderOrFollower, kafka.NotLeaderOrFollower
		}
		for _, test := range []struct {
			offset int64
			epoch  kafka.LeaderEpoch
			want   kafka.Errno
		}{
			{end, kafka.NoLeaderEpoch, kafka.None},
			{end, 1, kafka.None},
			{end + 1, kafka.NoLeaderEpoch, fetchAhead},
			{end, 2, fetchAhead},
		} {
			wanted := &FetchPartition{Partition: p, Offset: test.offset, CurrentLeaderEpoch: 1, LastFetchedEpoch: test.epoch}
			if result, _ := m.read(wanted, &FetchParams{}, 1, true); kafka.CodeOf(result.Err) != test.want {
				t.Errorf("isolated %t: the fetch %+v returns %v", isolated, test, result.Err)
			}
		}
		for epoch, want := range []kafka.Errno{kafka.None, kafka.None, epochAhead} {
			if _, err := p.EndOffsetForEpoch(kafka.LeaderEpoch(epoch), 1); kafka.CodeOf(err) != want {
				t.Errorf("isolated %t: the end of epoch %d returns %v, not %v", isolated, epoch, err, want)
			}
		}
	}
}

// A job restores its state up to the latest offset, which a replaced leader does not know.
func TestAnIsolatedLeaderListsItsEndOnlyIfNoOtherBrokerResponds(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	led := replicated(0, 1, 2)
	spec, _ := led.PartitionByID(kafka.TopicIDPartition{ID: kafka.TopicID{1}})
	spec.ISR = spec.Replicas
	p := m.follow(t, led)
	for _, test := range []struct {
		isolated, alone bool
		timestamp       int64
		want            kafka.Errno
	}{
		{true, false, TimestampLatest, kafka.NotLeaderOrFollower},
		{true, false, TimestampEarliest, kafka.None},
		{true, true, TimestampLatest, kafka.None},
		{false, false, TimestampLatest, kafka.None},
	} {
		m.Isolate(func(kafka.BrokerID) bool { return test.isolated }, test.alone)
		_, err := p.FindOffset(t.Context(), OffsetQuery{Timestamp: test.timestamp})
		if kafka.CodeOf(err) != test.want {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
