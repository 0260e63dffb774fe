package tiering_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/restore"
)

// movedBack returns a leader with [0, 5) in the bucket, which has forgotten the leader epochs below offset 10 and has a
// sealed segment up to 15. It also returns the epochs of the whole log.
func movedBack(t *testing.T) (*broker, epochs.History) {
	t.Helper()
	s := usual()
	s.recalls = true
	b := start(t, newDisks(t), s)
	b.produce(5, 1000)
	b.seal()
	for _, timestamp := range []int64{2000, 3000} {
		b.propose(bump)
		b.settle()
		b.produce(5, timestamp)
	}
	b.sleep(time.Second)
	epochs := b.log().Epochs()
	b.dropLocal()
	must(t, b.log().MoveLogStart(10))
	must(t, b.log().RestoreLogStart())
	b.seal()
	return b, epochs
}

func (b *broker) runRecalls() storage.Recall {
	recall := restore.Recall(b.disks.bucket, b.tier.Manifests())
	ctx, cancel := context.WithCancel(context.Background())
	stop := b.stop
	b.stop = func() { cancel(); stop() }
	b.run(ctx, func(ctx context.Context) error { return b.logs.RunRecalls(ctx, recall) })
	b.sleep(5 * time.Minute)
	return recall
}

// Replicas and restores read the leader epochs of the whole log from the newest remote segment.
func TestAnUploadWaitsForTheLeaderEpochsOfTheBucket(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, want := movedBack(t)
		newest := get[*storage.RestoredLog](t)(b.runRecalls()(t.Context(), eventsID, 15))
		if !slices.Equal(newest.Epochs, want) || !slices.Equal(b.log().Epochs(), want) {
			t.Errorf("the bucket has the epochs %v and the log %v, want %v", newest.Epochs, b.log().Epochs(), want)
		}
	})
}

func TestUploadsContinueIfTheSegmentWithTheLeaderEpochsIsLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, all := movedBack(t)
		tree := b.tree()
		entry, _, err := tree.Find(t.Context(), 0)
		must(t, err)
		must(t, b.disks.bucket.Delete(t.Context(), tree.Key(entry).String()))
		b.runRecalls()
		if end, got := b.tierState().End, b.log().Epochs(); end != 15 || !slices.Equal(got, all[1:]) {
			t.Errorf("the remote end is %d and the epochs are %v, want 15 and %v", end, got, all[1:])
		}
	})
}

func TestTheLastUploadOfADeletedTopicReadsTheLeaderEpochsOfTheBucket(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, want := movedBack(t)
		b.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpGet), Then: objectstoretest.Refuse()})
		b.propose(command.DeleteTopic{ID: testTopic, DeletedAt: 1, MinWaitMs: 1 << 30, MaxWaitMs: 1 << 30})
		expect := func(when string, done bool, end int64) {
			b.sleep(5 * time.Minute)
			deleted, _ := b.meta.Image().Deleted(testTopic)
			if got, tier := deleted.Uploads[0], deleted.Topic.Partitions[0].Tier; got.Done != done || tier.End != end {
				t.Fatalf("%s, the last upload is %+v at offset %d, want done: %t at %d", when, got, tier.End, done, end)
			}
		}
		expect("while reads fail", false, 5)
		b.bucket.SetRules()
		expect("once reads work", true, 15)
		newest := get[*storage.RestoredLog](t)(restore.Recall(b.disks.bucket, b.tier.Manifests())(t.Context(), eventsID, 15))
		if !slices.Equal(newest.Epochs, want) {
			t.Errorf("the bucket has the epochs %v, want %v", newest.Epochs, want)
		}
	})
}
