package owner

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// workers is how many requests are in flight. At 30 ms each, 10,000 partitions take ten seconds.
const workers = 32

// ownTopics returns the topics whose objects belong to the cluster, with the deleted ones that can be brought back.
func ownTopics(img *image.Image) []*image.Topic {
	topics := slices.Collect(img.Topics())
	for deleted := range img.DeletedTopics() {
		topics = append(topics, deleted.Topic)
	}
	return slices.DeleteFunc(topics, (*image.Topic).Attached)
}

// newestObjects returns the key of the last object in each partition's manifest.
func (c *checker) newestObjects() (keys []string, err error) {
	for _, topic := range ownTopics(c.metadata.Image()) {
		for i, partition := range topic.Partitions {
			if partition.Tier == nil || partition.Tier.Segments == 0 {
				continue
			}
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			_, items, err := c.metadata.Items(tp)
			switch {
			case errors.Is(err, kafka.UnknownTopicID): // it was deleted just now
			case err != nil:
				return nil, err
			case len(items) > 0:
				last := items[len(items)-1]
				keys = append(keys, segment.KeyOfItem(topic.OriginID(c.cluster, last.Summary().Origin()), tp, last).String())
			}
		}
	}
	return keys, nil
}

// missingError ends a search at the first object that does not exist.
type missingError string

func (e missingError) Error() string { return string(e) + " is missing" }

// findMissing returns one of the keys that does not exist, or "".
func findMissing(ctx context.Context, bucket objectstore.Bucket, keys []string) (string, error) {
	group, searching := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for _, key := range keys {
		group.Go(func() error {
			if err := searching.Err(); err != nil {
				return err
			}
			switch _, err := bucket.Stat(searching, key); {
			case errors.Is(err, objectstore.ErrNotFound):
				return missingError(key)
			case err != nil && !errors.Is(err, objectstore.ErrArchived):
				return fmt.Errorf("check that the bucket has the newest remote segments: %w", err)
			}
			return nil
		})
	}
	err := group.Wait()
	if missing, found := errors.AsType[missingError](err); found {
		return string(missing), nil
	}
	return "", err
}
