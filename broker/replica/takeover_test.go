package replica

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// appendAs has a broker lead alone in an epoch and append a record.
func appendAs(t *testing.T, m *Manager, epoch kafka.LeaderEpoch) int64 {
	t.Helper()
	return appendTo(t, m.follow(t, replicated(epoch, m.options.BrokerID)))
}

func appendTo(t *testing.T, p *Partition) int64 {
	t.Helper()
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(1, []byte("key"), nil)
	end, err := p.Journal().Append(builder.Build(), NoGuard)
	if err != nil {
		t.Fatal(err)
	}
	return end
}

// A broker is elected whose log has one record of each of these epochs. The bucket ends at an offset, with a record of
// some epoch.
func TestANewLeaderGoesOnWhereTheBucketEnds(t *testing.T) {
	for name, c := range map[string]struct {
		epochs    []kafka.LeaderEpoch
		remoteEnd int64
		endEpoch  kafka.LeaderEpoch
		want      int64 // where the next record goes
	}{
		"it has more":                               {[]kafka.LeaderEpoch{1, 1, 2, 2}, 2, 1, 4},
		"it has just that":                          {[]kafka.LeaderEpoch{1, 1, 2}, 3, 2, 3},
		"it has less":                               {[]kafka.LeaderEpoch{1, 1}, 3, 1, 3},
		"nothing":                                   {nil, 3, 1, 3},
		"records that others did not have":          {[]kafka.LeaderEpoch{1, 1, 1, 1}, 3, 2, 3},
		"records of a leader that had less":         {[]kafka.LeaderEpoch{1, 3, 3, 3}, 3, 2, 3},
		"a compacted log":                           {[]kafka.LeaderEpoch{1, 1, 1, 2}, 3, 2, 4},
		"records of a later leader that had others": {[]kafka.LeaderEpoch{1, 1, 1, 3}, 3, 2, 3},
		"nobody has told of the epoch":              {[]kafka.LeaderEpoch{1, 1, 1, 1}, 3, 0, 4},
	} {
		t.Run(name, func(t *testing.T) {
			m := onDisk(t, Options{BrokerID: 1})
			for _, epoch := range c.epochs {
				appendAs(t, m, epoch)
			}
			m.follow(t, replicated(4, 2, 1))
			img := replicated(5, 1, 2)
			img = img.WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}},
				&image.TierState{End: c.remoteEnd, EndEpoch: c.endEpoch, Segments: 1})
			p := m.follow(t, img)
			if got := p.log.HighWatermark(); got < c.remoteEnd {
				t.Errorf("the high watermark is %d, and what is remote up to %d is committed", got, c.remoteEnd)
			}
			if start := p.log.LogStartOffset(); start != 0 {
				t.Errorf("the log begins at %d", start)
			}
			if next := appendTo(t, p) - 1; next != c.want {
				t.Errorf("the next record has offset %d, not %d", next, c.want)
			}
		})
	}
}

// A broker leads in epoch 3 and next hears, by a metadata snapshot, that it leads in epoch 6. Its log has four records
// of epoch 1, and the bucket ends at offset 3.
func TestALeaderThatMissedEpochsComparesItsLogWithTheBucket(t *testing.T) {
	for endEpoch, want := range map[kafka.LeaderEpoch]int64{1: 4, 2: 3, 4: 3} {
		m := onDisk(t, Options{BrokerID: 1})
		for range 4 {
			appendAs(t, m, 1)
		}
		m.follow(t, replicated(3, 1))
		p := m.follow(t, replicated(6, 1).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}},
			&image.TierState{End: 3, EndEpoch: endEpoch, Segments: 1}))
		if next := appendTo(t, p) - 1; next != want {
			t.Errorf("the bucket ends in epoch %d: the next record has offset %d, not %d", endEpoch, next, want)
		}
	}
}

// A former leader has deleted its four committed records of epoch 1, and with them their epoch. The next leader never
// learned of that, and has uploaded up to offset 3.
func TestALeaderWithoutEpochsComparesItsBatchesWithTheBucket(t *testing.T) {
	for endEpoch, want := range map[kafka.LeaderEpoch]int64{1: 4, 2: 3} {
		m := onDisk(t, Options{BrokerID: 1})
		for range 5 {
			appendAs(t, m, 1)
		}
		log := m.follow(t, replicated(3, 2, 1)).log
		log.SetHighWatermark(4)
		if err := errors.Join(log.MoveLogStart(4), log.TruncateAs(3, 4)); err != nil {
			t.Fatal(err)
		}
		id, tier := kafka.TopicIDPartition{ID: kafka.TopicID{1}}, &image.TierState{End: 3, EndEpoch: endEpoch, Segments: 1}
		m.follow(t, replicated(3, 2, 1).WithTier(id, tier))
		p := m.follow(t, replicated(4, 1, 2).WithTier(id, tier))
		if next := appendTo(t, p) - 1; next != want {
			t.Errorf("the bucket ends in epoch %d: the next record has offset %d, not %d", endEpoch, next, want)
		}
	}
}

// A leader forgets the epochs below its log start offset, so a follower can keep an uncommitted tail there and
// replicate behind it. Here the records below offset 3 are deleted, and the last of them had epoch 2.
func TestANewLeaderDoesNotCompareDeletedRecordsWithTheBucket(t *testing.T) {
	for _, tail := range []kafka.LeaderEpoch{1, 3} {
		m := onDisk(t, Options{BrokerID: 1})
		for _, epoch := range []kafka.LeaderEpoch{1, 1, tail, 4} {
			appendAs(t, m, epoch)
		}
		m.follow(t, replicated(5, 2, 1))
		p := m.follow(t, replicated(6, 1, 2).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}},
			&image.TierState{Start: 3, End: 3, EndEpoch: 2}))
		if start, end := p.log.LogStartOffset(), p.log.EndOffset(); start != 3 || end != 4 {
			t.Errorf("with a tail of epoch %d, the log has the offsets [%d, %d), want [3, 4)", tail, start, end)
		}
	}
}
