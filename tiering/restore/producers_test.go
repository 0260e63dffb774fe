package restore_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

func uploadedProducers() []storage.SnapshotEntry {
	return []storage.SnapshotEntry{
		{ProducerID: 0, LastSequence: 3, LastOffset: 3, TxnFirstOffset: -1},
		{ProducerID: 1, LastSequence: 2, LastOffset: 6, TxnFirstOffset: 4},
		{ProducerID: 7 << 32, LastSequence: 2, LastOffset: 9, TxnFirstOffset: -1},
	}
}

func TestSharedProducerIDsSurviveARestore(t *testing.T) {
	restored := expectProducers(t, 2, uploadedProducers())
	expectProducers(t, restored.Topics[0].Partitions[0].LeaderEpoch, uploadedProducers())
}

func TestSharedProducerIDsFromAnotherClusterRecognizeNoRetry(t *testing.T) {
	added := expectProducers(t, 2, uploadedProducers())
	added.AddToCluster()
	want := uploadedProducers()[1:]
	want[0].LastSequence = -1
	expectProducers(t, added.Topics[0].Partitions[0].LeaderEpoch, want)
}

// expectProducers checks what a new replica and a restore read from a segment of leader epoch 2, if the partition has
// reached the given epoch without a later upload. It returns the plan of that restore.
func expectProducers(t *testing.T, epoch kafka.LeaderEpoch, want []storage.SnapshotEntry) *restore.Plan {
	t.Helper()
	c := newCluster(t)
	topic := c.topic("events", 1, true)
	topic.Partitions[0].Epoch, topic.Partitions[0].Tier.LeaderEpoch = epoch, epoch
	c.image = c.image.WithTopic(topic)
	entry, _ := c.upload(topic, 0, 0, 10, func(tail *segment.Tail) {
		tail.ProducerSnapshot = storage.AppendProducerSnapshot(nil, uploadedProducers())
	})
	c.commit(topic, 0, entry)
	c.checkpoint()
	manifests := manifest.New(manifest.Options{Source: c, Bucket: c.bucket, ClusterID: old, CacheBytes: 1 << 20})
	recalled, err := restore.Recall(c.bucket, manifests)(t.Context(), kafka.TopicIDPartition{ID: topic.ID}, 10)
	must(t, err)
	plan := c.plan(restore.Options{})
	for _, snapshot := range [][]byte{recalled.Producers, plan.Topics[0].Partitions[0].Producers} {
		got, err := storage.ParseProducerSnapshot(snapshot)
		must(t, err)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	}
	return plan
}
