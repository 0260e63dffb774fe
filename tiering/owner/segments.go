package owner

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// workers is the number of concurrent requests to the bucket. At 30 ms each, checking 10,000 partitions takes ten
// seconds.
const workers = 32

// ownTopics returns the topics whose objects belong to this cluster: all but the attached ones, including deleted
// topics that can still be restored.
func ownTopics(img *image.Image) []*image.Topic {
	topics := slices.Collect(img.Topics())
	for deleted := range img.DeletedTopics() {
		topics = append(topics, deleted.Topic)
	}
	return slices.DeleteFunc(topics, (*image.Topic).Attached)
}

// checkSegments distinguishes a wrong store from one that has merely lost a checkpoint, by checking that each
// partition's newest remote segment exists. If the URL has changed and the checkpoint is missing too, it checks all
// segments, because the store may be an outdated one or an unfinished copy.
func (c *checker) checkSegments(ctx context.Context, v *verdict) (*StopError, error) {
	topics := ownTopics(c.metadata.Image())
	if c.missing == "" && !slices.ContainsFunc(topics, (*image.Topic).HasRemoteSegments) {
		return nil, nil
	}
	if v.lost && v.generation != nil && v.generation.standingIn(v.record.Generations) == forgotten {
		return stop(WrongStore, "%s, and nobody has written one since", v.generation.origin()), nil
	}
	search := search{checker: c, whole: v.lost && c.moved}
	var err error
	if search.adoptedAt, err = readAdoptedAt(ctx, c.bucket, c.cluster); err != nil {
		return nil, err
	}
	missing, err := search.find(ctx, topics)
	if missing == "" || err != nil {
		return nil, err
	}
	if _, err := c.current(ctx); err != nil {
		return nil, err
	}
	if err := search.confirm(ctx, missing); err != nil {
		return nil, err
	}
	c.missing = missing
	if v.lost {
		return stop(WrongStore, "it lacks the latest checkpoint, and the remote segment %s", missing), nil
	}
	return stop(WrongStore, "it lacks the remote segment %s", missing), nil
}

// search looks for an object that the metadata lists but the bucket lacks, which indicates a wrong store.
type search struct {
	*checker
	whole bool // whether to check all objects, instead of each partition's newest
	// adoptedAt is the time of the last adoption, or 0. Older objects are not checked, because their loss was accepted
	// then.
	adoptedAt int64
}

func (s search) find(ctx context.Context, topics []*image.Topic) (string, error) {
	keys, err := s.candidates(ctx, topics)
	if err != nil {
		return "", err
	}
	if s.missing != "" {
		keys = append(keys, s.missing)
	}
	return findMissing(ctx, s.bucket, keys)
}

// confirm checks that the current metadata still lists the missing object, and returns errChanged if retention or a
// rewrite has removed it. A key that an earlier check already found missing needs no confirmation.
func (s search) confirm(ctx context.Context, missing string) error {
	key, err := segment.ParseKey(missing)
	if err != nil || missing == s.missing {
		return err
	}
	keys, err := s.candidates(ctx, slices.DeleteFunc(ownTopics(s.metadata.Image()), func(topic *image.Topic) bool {
		return topic.ID != key.Partition.ID
	}))
	if err == nil && !slices.Contains(keys, missing) {
		return errChanged
	}
	return err
}

// candidates returns the keys of the objects whose existence must be checked individually.
func (s search) candidates(ctx context.Context, topics []*image.Topic) (keys []string, err error) {
	pick := s.newestItems
	if s.whole {
		pick = s.missingItems
	}
	for _, topic := range topics {
		byPartition, err := pick(ctx, topic)
		if errors.Is(err, kafka.UnknownTopicID) { // the topic has just been deleted
			continue
		} else if err != nil {
			return nil, err
		}
		for i, items := range byPartition {
			for _, item := range items {
				if summary := item.Summary(); s.adoptedAt == 0 || summary.LastAppendedAt > s.adoptedAt {
					tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
					keys = append(keys, segment.KeyOfItem(topic.OriginID(s.cluster, summary.Origin()), tp, item).String())
				}
			}
		}
	}
	return keys, nil
}

// newestItems returns the last item of each partition's manifest.
func (c *checker) newestItems(_ context.Context, topic *image.Topic) ([][]command.Item, error) {
	newest := make([][]command.Item, len(topic.Partitions))
	for i, partition := range topic.Partitions {
		if partition.Tier == nil || partition.Tier.Segments == 0 {
			continue
		}
		_, items, err := c.metadata.Items(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		if err != nil {
			return nil, err
		}
		newest[i] = items[max(len(items)-1, 0):]
	}
	return newest, nil
}

// manifestCacheBytes is the cache size for the manifest objects that a check reads.
const manifestCacheBytes = 16 << 20

func (c *checker) manifests() *manifest.Manifests {
	return manifest.New(manifest.Options{
		Source: c.metadata, Bucket: c.bucket, ClusterID: c.cluster, CacheBytes: manifestCacheBytes,
	})
}

// missingItems lists a topic's objects, and returns the items of each partition's manifest that are not among them.
func (c *checker) missingItems(ctx context.Context, topic *image.Topic) ([][]command.Item, error) {
	if !topic.HasRemoteSegments() {
		return nil, nil
	}
	present := map[kafka.UUID]bool{} // by upload id
	for origin := range topic.Origin() + 1 {
		prefix := segment.TopicPrefix(topic.OriginID(c.cluster, origin), topic.ID)
		if err := c.bucket.List(ctx, prefix, "", func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseKey(object.Key); err == nil {
				present[key.UploadID] = true
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	missing, manifests := make([][]command.Item, len(topic.Partitions)), c.manifests()
	for i, partition := range topic.Partitions {
		if partition.Tier == nil {
			continue
		}
		items, err := c.allItems(ctx, manifests, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		if err != nil {
			return nil, err
		}
		missing[i] = slices.DeleteFunc(items, func(item command.Item) bool { return present[item.Summary().UploadID] })
	}
	return missing, nil
}

// allItems returns the items of a partition's manifest in order, skipping the contents of missing or corrupt manifest
// objects. For a deleted topic, it returns only the top level, which is stored in the metadata.
func (c *checker) allItems(ctx context.Context, manifests *manifest.Manifests, tp kafka.TopicIDPartition) (
	items []command.Item, err error,
) {
	if _, deleted := c.metadata.Image().Deleted(tp.ID); deleted {
		_, items, err = c.metadata.Items(tp)
		return items, err
	}
	tree, err := manifests.Get(ctx, tp)
	if err != nil {
		return nil, err
	}
	for item, err := range tree.Walk(ctx, tree.Start, tree.End) {
		switch {
		case err == nil:
			items = append(items, item)
		case !errors.Is(err, objectstore.ErrNotFound) && !segment.IsCorrupt(err):
			return nil, err
		}
	}
	return items, nil
}

// missingError is the key of a missing object. findMissing returns it from a worker to cancel the remaining requests.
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
