package replica

import (
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// A follower has three records of epoch 1, of which the first is committed. Its leader's log was compacted by a release
// that removed the first batches of epoch 2, so the leader reports no divergence.
func TestAFollowerOfACompactedLogRefetchesItsUncommittedTail(t *testing.T) {
	batchAt := func(offset int64, epoch kafka.LeaderEpoch) []byte {
		builder := record.NewBuilder(record.PlainProducer())
		builder.Append(1, []byte("key"), []byte("value"))
		batch := builder.Build()
		batch.SetBaseOffset(offset)
		batch.SetLeaderEpoch(epoch)
		return batch
	}
	for name, c := range map[string]struct {
		policy   string
		response Fetched
		want     int64 // the next fetch offset
	}{
		"the next batch follows a gap":  {"compact", Fetched{Records: batchAt(7, 2), HighWatermark: 9}, 1},
		"the next batch follows no gap": {"compact", Fetched{Records: batchAt(3, 2), HighWatermark: 9}, 1},
		"the response is throttled":     {"compact", Fetched{HighWatermark: 9}, 1},
		"the follower may be in sync":   {"compact", Fetched{Records: batchAt(3, 2), HighWatermark: 3}, 4},
		"the topic is not compacted":    {"delete", Fetched{Records: batchAt(3, 2), HighWatermark: 9}, 4},
		"the topic was compacted":       {"delete", Fetched{Records: batchAt(7, 2), HighWatermark: 9}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			m := onDisk(t, Options{BrokerID: 1})
			following := func(epoch kafka.LeaderEpoch) *image.Image {
				img := replicated(epoch, 2, 1)
				topic, _ := img.Topic("t")
				next := *topic
				next.Configs = map[string]string{"cleanup.policy": c.policy}
				return img.WithTopic(&next)
			}
			take := func(epoch kafka.LeaderEpoch, response Fetched) int64 {
				t.Helper()
				p := m.follow(t, following(epoch))
				if err := p.TakeFetched(epoch, response); err != nil {
					t.Fatal(err)
				}
				return p.log.EndOffset()
			}
			for offset := range int64(3) {
				take(1, Fetched{Records: batchAt(offset, 1), HighWatermark: min(offset, 1)})
			}
			if end := take(3, c.response); end != c.want {
				t.Fatalf("the log ends at %d, want %d", end, c.want)
			}
			if c.want > 1 {
				return
			}
			for _, offset := range []int64{7, 8} { // it is truncated only once
				if end := take(3, Fetched{Records: batchAt(offset, 2), HighWatermark: 9}); end != offset+1 {
					t.Errorf("after the batch at %d the log ends at %d", offset, end)
				}
			}
		})
	}
}
