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

// The topic was restored, and has no later segment. A new replica and a second restore both read the old one.
func TestSharedProducerIDsFromBeforeARestoreRecognizeNoRetry(t *testing.T) {
	entries := []storage.SnapshotEntry{
		{ProducerID: 0, LastSequence: 3, LastOffset: 3, TxnFirstOffset: -1},
		{ProducerID: 1, LastSequence: 2, LastOffset: 6, TxnFirstOffset: 4},
		{ProducerID: 7 << 32, LastSequence: 2, LastOffset: 9, TxnFirstOffset: -1},
	}
	c := newCluster(t)
	topic := c.topic("events", 1, true)
	topic.Partitions[0].Epoch, topic.Partitions[0].Tier.LeaderEpoch = 1002, 1002
	c.image = c.image.WithTopic(topic)
	entry, _ := c.upload(topic, 0, 0, 10, func(tail *segment.Tail) {
		tail.ProducerSnapshot = storage.AppendProducerSnapshot(nil, entries)
	})
	c.commit(topic, 0, entry)
	c.checkpoint()
	manifests := manifest.New(manifest.Options{Source: c, Bucket: c.bucket, ClusterID: old, CacheBytes: 1 << 20})
	recalled, err := restore.Recall(c.bucket, manifests)(t.Context(), kafka.TopicIDPartition{ID: topic.ID}, 10)
	must(t, err)
	entries[1].LastSequence = -1
	for _, snapshot := range [][]byte{recalled.Producers, c.plan(restore.Options{}).Topics[0].Partitions[0].Producers} {
		got, err := storage.ParseProducerSnapshot(snapshot)
		must(t, err)
		if diff := cmp.Diff(entries[1:], got); diff != "" {
			t.Error(diff)
		}
	}
}
