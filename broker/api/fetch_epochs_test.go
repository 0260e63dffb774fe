package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
)

// Without the epoch starts, the follower of a compacted log starts each epoch at its first remaining record.
func TestFollowerGetsEpochStartsWithRecordsThatTheDiskReturnsAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newEmptyFollower(t, 1)
		f.append(0)
		f.disk.chill("/a-0/")
		p := must(f.n.replicas.Partition(kafka.TopicPartition{Topic: "a"}))
		fetch := f.n.replicas.Fetch(t.Context(), replica.FetchParams{
			Follower: &replica.Follower{ID: followerID, Epoch: -1}, MinBytes: 1, MaxBytes: 1 << 20, MaxWait: time.Second,
		}, []replica.FetchPartition{{
			Partition: p, MaxBytes: 1 << 20, CurrentLeaderEpoch: p.LeaderEpoch(), LastFetchedEpoch: kafka.NoLeaderEpoch,
		}}, nil)
		<-fetch.Done()
		f.disk.spin()
		synctest.Wait()
		result := fetch.Results()[0]
		defer result.Release()
		if result.Err != nil || result.Size() > 0 && len(result.Epochs) == 0 {
			t.Errorf("%d bytes of records come with the epoch starts %v: %v", result.Size(), result.Epochs, result.Err)
		}
	})
}
