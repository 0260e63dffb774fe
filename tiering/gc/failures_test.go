package gc

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// denying is a bucket that rejects listings and deletions under some prefixes.
type denying struct {
	objectstore.Bucket
	prefixes []string
}

func (b *denying) denies(key string) bool {
	return slices.ContainsFunc(b.prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

func (b *denying) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	if b.denies(prefix) {
		return objectstore.ErrDenied
	}
	return b.Bucket.List(ctx, prefix, after, visit)
}

func (b *denying) Delete(ctx context.Context, keys ...string) error {
	if slices.ContainsFunc(keys, b.denies) {
		return objectstore.ErrDenied
	}
	return b.Bucket.Delete(ctx, keys...)
}

// withDeleted adds deleted topics to a view.
type withDeleted struct {
	*view
	topics []command.DeletedTopic
}

func (w withDeleted) DeletedTopics() ([]command.DeletedTopic, error) { return w.topics, nil }

func TestOnePrefixThatFailsDoesNotStopTheCollection(t *testing.T) {
	node := knows(1)
	node.term.Store(1)
	node.garbage = nil
	bucket := &denying{Bucket: objectstore.NewMemory()}
	source := withDeleted{view: node}
	var denied []string
	for i := range byte(2) { // the topics of the first turn are denied
		live, deleted := kafka.TopicIDPartition{ID: kafka.TopicID{1, i}}, kafka.TopicIDPartition{ID: kafka.TopicID{2, i}}
		node.image = node.image.WithTopic(&image.Topic{ID: live.ID, Name: string('a' + i), Partitions: []*image.Partition{{
			Tier: &image.TierState{Start: 200, End: 300},
		}}})
		tree := command.Reference{Level: 1}
		tree.BaseOffset, tree.EndOffset = 100, 200
		node.garbage = append(node.garbage,
			command.Garbage{Partition: live, Kind: command.RemovedSegment, UploadID: kafka.UUID{1}, EndOffset: 10},
			command.Garbage{Partition: live, Kind: command.ExpiredTree, UploadID: kafka.UUID{9}, Tree: tree, Whole: true},
			command.Garbage{Partition: live, Kind: command.LapsedUpload, UploadID: kafka.UUID{3, i}, BaseOffset: 300})
		source.topics = append(source.topics, command.DeletedTopic{ID: deleted.ID})
		for _, key := range []segment.Key{
			{Partition: live, EndOffset: 10, UploadID: kafka.UUID{1}},
			{Partition: live, BaseOffset: 100, EndOffset: 110, UploadID: kafka.UUID{2}},
			{Partition: live, BaseOffset: 300, EndOffset: 310, UploadID: kafka.UUID{3, i}},
			{Partition: deleted, EndOffset: 10, UploadID: kafka.UUID{4}},
		} {
			key.Kind, key.ClusterID = segment.KindSegment, cluster
			if err := bucket.Put(t.Context(), key.String(), strings.NewReader("x"), 1, objectstore.PutOptions{}); err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				denied = append(denied, key.String())
				bucket.prefixes = append(bucket.prefixes, segment.TopicPrefix(cluster, key.Partition.ID))
			}
		}
	}
	c := node.collector(1, bucket)
	c.options.Source = source
	if _, err := c.round(t.Context()); !errors.Is(err, objectstore.ErrDenied) {
		t.Errorf("the round ends with %v", err)
	}
	if left := stored(t, bucket); !slices.Equal(left, denied) {
		t.Errorf("left are %v, want %v", left, denied)
	}
	bucket.prefixes = nil
	if _, err := c.round(t.Context()); err != nil || len(stored(t, bucket)) > 0 {
		t.Errorf("once all is allowed: %v, left are %v", err, stored(t, bucket))
	}
}
