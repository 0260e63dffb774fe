package replica

import (
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The follower has no records, and has heard that ten are committed.
func TestWhatAFollowerAnswersForOffsetsThatItLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		play := newLeaderPlay(t)
		defer play.stop()
		both := []kafka.BrokerID{2, 1}
		play.apply(image.Partition{Leader: 2, Epoch: 3, Replicas: both, ISR: both})
		p := play.manager.Partitions()[0]
		if err := p.TakeFetched(3, Fetched{HighWatermark: 10}); err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct {
			offset   int64
			epoch    kafka.LeaderEpoch
			code     kafka.Errno
			referral Referral
		}{
			{0, 3, kafka.None, NoReferral},
			{10, 3, kafka.OffsetNotAvailable, NoReferral},
			{11, 3, kafka.None, ToLeader},
			{-1, 3, kafka.None, ToLeader},
			{0, 2, kafka.NotLeaderOrFollower, NoReferral},
		} {
			got := play.manager.Fetch(t.Context(), FetchParams{Rack: "a"}, []FetchPartition{{
				Partition: p, Offset: test.offset, CurrentLeaderEpoch: test.epoch, LastFetchedEpoch: kafka.NoLeaderEpoch,
			}}, nil).Results()[0]
			if kafka.CodeOf(got.Err) != test.code || got.Referral != test.referral {
				t.Errorf("%+v: %+v", test, got)
			}
		}
	})
}
