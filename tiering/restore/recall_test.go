package restore_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

func TestALogThatIsLostIsToldWhatTheNewestSegmentKnows(t *testing.T) {
	c := newCluster(t)
	topic := c.topic("events", 1, true)
	first, _ := c.upload(topic, 0, 0, 10, nil)
	second, _ := c.upload(topic, 0, 10, 20, func(tail *segment.Tail) {
		tail.ProducerSnapshot = producers(7)
		tail.LeaderEpochs = epochs.History{{Epoch: 2, StartOffset: 0}, {Epoch: 5, StartOffset: 12}}
	})
	c.commit(topic, 0, first, second)
	manifests := manifest.New(manifest.Options{Source: c, Bucket: c.bucket, ClusterID: old, CacheBytes: 1 << 20})
	recall := restore.Recall(c.bucket, manifests)
	id := kafka.TopicIDPartition{ID: topic.ID}
	got, err := recall(t.Context(), id, 20)
	must(t, err)
	want := &storage.RestoredLog{
		Epochs: epochs.History{{Epoch: 2, StartOffset: 0}, {Epoch: 5, StartOffset: 12}}, Producers: producers(7),
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if got, err := recall(t.Context(), id, 15); err == nil {
		t.Errorf("no segment ends at offset 15, but it knows %+v", got)
	}
}
