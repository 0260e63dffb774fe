package owner

import (
	"iter"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

const manyPartitions = 1000

// withoutUploads is metadata in which nothing was uploaded, reserved or removed.
type withoutUploads struct{ *node }

func (withoutUploads) Reserved(kafka.TopicIDPartition) ([]kafka.UUID, error) { return nil, nil }

func (withoutUploads) GarbageFrom(command.CollectedObject) iter.Seq2[command.Garbage, error] {
	return func(func(command.Garbage, error) bool) {}
}

func (withoutUploads) Items(kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	return &image.TierState{}, nil, nil
}

// crashedBroker returns a broker that starts after a crash, in a cluster with many tiered partitions.
func crashedBroker(t *testing.T, bucket objectstore.Bucket) *node {
	n, topic := newNode(t, bucket, first, "n"), &image.Topic{ID: kafka.TopicID{9}, Name: "t"}
	for range manyPartitions {
		topic.Partitions = append(topic.Partitions, &image.Partition{Tier: &image.TierState{}})
	}
	n.image = n.image.WithTopic(topic)
	options := n.options
	options.Crashed, options.LogEnd = true, noLogs
	options.Metadata, options.Uploads = withoutUploads{n}, withoutUploads{n}
	var err error
	n.Guard, err = NewGuard(options)
	must(t, err)
	return n
}

func TestCheckAfterACrashContinuesAfterAFailedListing(t *testing.T) {
	bucket := objectstoretest.NewFaulty(objectstore.NewMemory(), nil)
	n := crashedBroker(t, bucket)
	for range 10 {
		bucket.SetRules(objectstoretest.Rule{
			When: objectstoretest.Times(manyPartitions/2, manyPartitions/2, objectstoretest.KeyContains("/seg/")),
			Then: objectstoretest.Refuse(),
		})
		if n.Check(t.Context()) == nil {
			return
		}
	}
	t.Errorf("no check has passed after %d requests", n.requests.Load())
}

func TestBrokerThatIsBehindTheBucketListsOnlyTheAffectedPartitionsAgain(t *testing.T) {
	bucket := objectstore.NewMemory()
	key := segment.Key{
		Kind: segment.KindSegment, ClusterID: first, Partition: kafka.TopicIDPartition{ID: kafka.TopicID{9}, Partition: 7},
		EndOffset: 1, UploadID: third,
	}
	must(t, put(t.Context(), bucket, key.String(), []byte("segment")))
	n := crashedBroker(t, bucket)
	expectStop(t, n.Check(t.Context()), Ahead, key.String())
	n.requests.Store(0)
	expectStop(t, n.Check(t.Context()), Ahead, key.String())
	if requests := n.requests.Load(); requests > 10 {
		t.Errorf("the second check takes %d requests", requests)
	}
}
