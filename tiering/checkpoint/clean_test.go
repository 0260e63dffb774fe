package checkpoint

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestPeriodicListingsPassOverOnlyRecentDeleteMarkers(t *testing.T) {
	withRandomIDs(t, func(t *testing.T, w *world) {
		bucket := &objectstoretest.Markers{Bucket: w.bucket}
		w.prepare = func(writer *Writer) { writer.options.Bucket, writer.options.NewID = bucket, kafka.NewUUID }
		w.interval = time.Hour
		topic := w.uploadedTopic(1, "a", 1)
		strays := []string{(&shardRef{id: id(7)}).key(ours), ""}
		put(t, bucket, strays[0], []byte("of an earlier release"))
		w.begin()
		var follower Follower
		for hour := range int64(6 * 24) {
			w.commit(topic, 0, entry(10+10*hour, 20+10*hour, 0))
			w.pass(time.Hour)
			if hour == 30 {
				strays[1] = (&shardRef{id: timedID(kafka.NewUUID(), time.Now())}).key(ours)
				put(t, bucket, strays[1], []byte("of a failed checkpoint"))
			}
			read, err := follower.Newest(t.Context(), bucket, ours)
			must(t, err)
			if passed := bucket.TakePassed(); passed > 26 || read.Topics[0].Partitions[0].End != 20+10*hour {
				t.Fatalf("hour %d: listings passed over %d delete markers, and found %+v", hour, passed, read.Topics[0])
			}
		}
		for _, key := range strays {
			if slices.Contains(w.keys(shardPrefix(ours)), key) {
				t.Errorf("%s is left", key)
			}
		}

		must(t, bucket.Delete(t.Context(), w.read().Root.Key()))
		if read, err := follower.Newest(t.Context(), bucket, ours); err != nil || read.Root.Key() != w.read().Root.Key() {
			t.Errorf("the follower does not find the checkpoint before a lost one: %v", err)
		}
	})
}

func TestOldCheckpointsAreDeletedAlthoughTheListingOfShardsNeverEnds(t *testing.T) {
	withRandomIDs(t, func(t *testing.T, w *world) {
		w.prepare = func(writer *Writer) {
			writer.options.Bucket = objectstoretest.NewFaulty(w.bucket, nil, objectstoretest.Rule{
				When: objectstoretest.And(objectstoretest.On(objectstore.OpList), objectstoretest.KeyContains(shardPath)),
				Then: objectstoretest.Stall(),
			})
		}
		topic := w.uploadedTopic(1, "a", 1)
		w.begin()
		for i := range int64(2 * kept) {
			w.commit(topic, 0, entry(10+10*i, 20+10*i, 0))
			w.pass(w.interval + sweepTimeout)
		}
		if w.read().Topics[0].Partitions[0].End != 10+10*2*kept || len(w.keys(rootPrefix(ours))) > kept+1 {
			t.Errorf("left are %v", w.keys(rootPrefix(ours)))
		}
	})
}
