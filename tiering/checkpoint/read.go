package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// ErrNone means that a cluster has no readable checkpoint.
var ErrNone = errors.New("no readable checkpoint")

// errRemoved means that a checkpoint was deleted after it was listed. The controller deletes old checkpoints as it
// writes new ones.
var errRemoved = errors.New("the checkpoint was deleted meanwhile")

// maxListings limits Read's attempts when the controller keeps deleting the listed checkpoints before they can be read.
const maxListings = 5

// maxRootBytes bounds the allocation for a root. It is many times the size of a root with maxTopicShards.
const maxRootBytes = 16 << 20

// Clusters returns the ids of the clusters that have objects in the bucket. It sends one listing request per top-level
// prefix.
func Clusters(ctx context.Context, bucket objectstore.Bucket) ([]kafka.UUID, error) {
	var clusters []kafka.UUID
	for after := ""; ; {
		key, err := objectstore.FirstKey(ctx, bucket, after)
		if err != nil {
			return nil, fmt.Errorf("list the clusters: %w", err)
		}
		next, _, _ := strings.Cut(key, "/")
		if next == "" {
			return clusters, nil
		}
		if id, err := parseHex(next); err == nil && id.Hex() == next {
			clusters = append(clusters, id)
		}
		after = next + "0" // '0' follows '/', so this skips all keys with the prefix
	}
}

// Read returns a cluster's newest intact checkpoint. It skips damaged ones, and lists them in Checkpoint.Damaged. It
// returns ErrNone if none is intact.
func Read(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (read *Checkpoint, err error) {
	var keys []objectstore.ObjectInfo
	cache := shardCache{}
	for range maxListings {
		before := keys
		if keys, err = listRoots(ctx, bucket, cluster); err != nil {
			return nil, err
		}
		unchanged := slices.EqualFunc(keys, before, func(a, b objectstore.ObjectInfo) bool { return a.Key == b.Key })
		if read, err = cache.readNewest(ctx, bucket, cluster, keys, unchanged); !errors.Is(err, errRemoved) {
			break
		}
	}
	return read, err
}

// readNewest returns the newest readable checkpoint among keys. It fails with errRemoved at a deleted checkpoint,
// because newer ones then exist and older ones may be hours behind. If listedAgain is true, a second listing had the
// same keys, so a missing checkpoint counts as damaged instead.
func (c shardCache) readNewest(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID,
	keys []objectstore.ObjectInfo, listedAgain bool,
) (*Checkpoint, error) {
	var damaged []string
	for _, object := range slices.Backward(keys) {
		read, err := c.readAt(ctx, bucket, cluster, object)
		var corrupt *CorruptError
		switch {
		case err == nil:
			read.Damaged = damaged
			return read, nil
		case errors.As(err, &corrupt):
			damaged = append(damaged, err.Error())
		case listedAgain && errors.Is(err, errRemoved):
			damaged = append(damaged, object.Key+" is listed but missing")
		default:
			return nil, fmt.Errorf("read the checkpoint of cluster %s: %w", cluster.Hex(), err)
		}
	}
	if len(damaged) > 0 {
		return nil, fmt.Errorf("cluster %s: %w: %s", cluster.Hex(), ErrNone, strings.Join(damaged, "; "))
	}
	return nil, fmt.Errorf("cluster %s: %w", cluster.Hex(), ErrNone)
}

// listRoots lists the roots of a cluster, oldest first.
func listRoots(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) ([]objectstore.ObjectInfo, error) {
	return listRootsFrom(ctx, bucket, cluster, command.CheckpointID{})
}

// listRootsFrom lists the roots starting at checkpoint from, or all roots if from is zero. Listing all is slow in a
// versioned bucket, which has a delete marker for each earlier checkpoint.
func listRootsFrom(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, from command.CheckpointID) (
	roots []objectstore.ObjectInfo, err error,
) {
	after := ""
	if from != (command.CheckpointID{}) {
		after = strings.TrimSuffix(KeyOf(cluster, from), rootSuffix)
	}
	err = bucket.List(ctx, rootPrefix(cluster), after, func(object objectstore.ObjectInfo) error {
		if _, isRoot := parseRootKey(cluster, object.Key); isRoot {
			roots = append(roots, object)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the checkpoints of cluster %s: %w", cluster.Hex(), err)
	}
	return roots, nil
}

// ListIDs lists the checkpoints of a cluster, oldest first, whether they can be read or not.
func ListIDs(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) ([]command.CheckpointID, error) {
	return ListIDsFrom(ctx, bucket, cluster, command.CheckpointID{})
}

// ListIDsFrom is like ListIDs, but omits the checkpoints older than from.
func ListIDsFrom(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, from command.CheckpointID) (
	[]command.CheckpointID, error,
) {
	roots, err := listRootsFrom(ctx, bucket, cluster, from)
	ids := make([]command.CheckpointID, len(roots))
	for i, root := range roots {
		ids[i], _ = parseRootKey(cluster, root.Key)
	}
	return ids, err
}

// NewestKey returns the key of a cluster's newest checkpoint, readable or not, or "" if there is none. The key changes
// whenever a checkpoint is written.
func NewestKey(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (string, error) {
	roots, err := listRoots(ctx, bucket, cluster)
	if err != nil || len(roots) == 0 {
		return "", err
	}
	return roots[len(roots)-1].Key, nil
}

// shardCache holds the shards read so far, because consecutive checkpoints share most shards. Cached shards are
// read-only.
type shardCache map[shardRef]*shard

func (c shardCache) readAt(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID,
	object objectstore.ObjectInfo,
) (*Checkpoint, error) {
	root, err := readRoot(ctx, bucket, cluster, object)
	if err != nil {
		return nil, err
	}
	return c.readShards(ctx, bucket, root)
}

// readShards reads the shards of a root. It caches those that it has read, even if it fails.
func (c shardCache) readShards(ctx context.Context, bucket objectstore.Bucket, root *Root) (*Checkpoint, error) {
	shards := make([]*shard, len(root.shards))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(objectstore.MaxRequests)
	for i, ref := range root.shards {
		if shards[i] = c[ref]; shards[i] != nil {
			continue
		}
		group.Go(func() error {
			var err error
			shards[i], err = readShard(groupCtx, bucket, root.ClusterID, &ref)
			return err
		})
	}
	err := group.Wait()
	for i, s := range shards {
		if s != nil {
			c[root.shards[i]] = s
		}
	}
	if err != nil {
		if errors.Is(err, objectstore.ErrNotFound) {
			return nil, missingShard(ctx, bucket, root.Key(), err)
		}
		return nil, err
	}
	checkpoint := &Checkpoint{Root: *root}
	if err := checkpoint.join(shards); err != nil {
		return nil, &CorruptError{Key: root.Key(), Err: err}
	}
	return checkpoint, nil
}

// missingShard classifies a shard that was not found. A root is deleted before its shards, so it returns errRemoved if
// the root is gone too, and damage otherwise.
func missingShard(ctx context.Context, bucket objectstore.Bucket, rootKey string, damage error) error {
	switch _, err := bucket.Stat(ctx, rootKey); {
	case errors.Is(err, objectstore.ErrNotFound):
		return fmt.Errorf("%s: %w", rootKey, errRemoved)
	case err != nil:
		return err
	}
	return damage
}

func readRoot(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, object objectstore.ObjectInfo) (
	*Root, error,
) {
	if object.Size > maxRootBytes {
		return nil, &CorruptError{Key: object.Key, Err: fmt.Errorf("the object is too large: %d bytes", object.Size)}
	}
	data, err := get(ctx, bucket, object.Key, object.Size)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil, fmt.Errorf("%s: %w", object.Key, errRemoved)
	}
	if err != nil {
		return nil, err
	}
	root, err := parseRoot(data)
	if err == nil && (root.ClusterID != cluster || root.Key() != object.Key) {
		err = fmt.Errorf("the object contains checkpoint %s", root.Key())
	}
	if err != nil {
		return nil, &CorruptError{Key: object.Key, Err: err}
	}
	return root, nil
}

// getShard downloads a shard and verifies it against the checksum in ref.
func getShard(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, ref *shardRef) ([]byte, error) {
	key := ref.key(cluster)
	data, err := get(ctx, bucket, key, ref.bytes)
	if err != nil {
		return nil, err
	}
	if got := crc32.Checksum(data, castagnoli); got != ref.checksum {
		return nil, &CorruptError{Key: key, Err: fmt.Errorf("the root lists checksum %08x but the computed checksum is %08x",
			ref.checksum, got)}
	}
	return data, nil
}

func readShard(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, ref *shardRef) (*shard, error) {
	data, err := getShard(ctx, bucket, cluster, ref)
	if err != nil {
		return nil, err
	}
	read, err := parseShard(data, cluster, ref.shardID)
	if _, unparsed := errors.AsType[*command.CorruptError](err); unparsed { // not corruption: the checksums match
		err = fmt.Errorf("%w: %w", err, ErrNewerFormat)
	}
	if err != nil {
		return nil, &CorruptError{Key: ref.key(cluster), Err: err}
	}
	return read, nil
}

// get reads a whole object. It returns a *CorruptError if the object is missing or truncated.
func get(ctx context.Context, bucket objectstore.Bucket, key string, size int64) ([]byte, error) {
	data := make([]byte, size)
	_, err := bucket.Get(ctx, key, 0, data)
	switch {
	case err == nil:
		return data, nil
	case errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, io.ErrUnexpectedEOF):
		return nil, &CorruptError{Key: key, Err: err}
	}
	return nil, err
}

// join assembles the checkpoint from its shards.
func (c *Checkpoint) join(shards []*shard) error {
	byID := map[kafka.TopicID]*Topic{}
	total := 0
	for _, s := range shards {
		c.Access.add(&s.access)
		c.Erasures = append(c.Erasures, s.erasures...)
		c.Attachments = append(c.Attachments, s.attachments...)
		c.Links = Links{append(c.Links.Links, s.links.Links...), append(c.Links.Topics, s.links.Topics...)}
		if s.kind == shardOfInheritance {
			c.Inheritance = s.inheritance
		}
		for _, record := range s.topics {
			topic := record.topic
			byID[topic.ID], total = &topic, total+record.partitions
			if record.partitions > maxPartitions {
				return fmt.Errorf("topic %s has %d partitions", topic.Name, record.partitions)
			}
			topic.Partitions = make([]Partition, record.partitions)
		}
	}
	for _, s := range shards {
		for _, record := range s.partitions {
			topic := byID[record.tp.ID]
			if topic == nil || record.tp.Partition < 0 || int(record.tp.Partition) >= len(topic.Partitions) {
				return fmt.Errorf("partition %s does not belong to any topic", record.tp)
			}
			if err := record.partition.check(); err != nil {
				return fmt.Errorf("partition %d of topic %s: %w", record.tp.Partition, topic.Name, err)
			}
			topic.Partitions[record.tp.Partition] = record.partition
			total--
		}
	}
	if total != 0 {
		return fmt.Errorf("%d partitions are missing", total)
	}
	joinWatermarks(shards, byID)
	if err := c.joinDeleted(shards, byID); err != nil {
		return err
	}
	for _, topic := range byID {
		c.Topics = append(c.Topics, *topic)
	}
	slices.SortFunc(c.Topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	c.Groups = joinGroups(shards)
	c.joinReturned(shards, byID)
	c.index()
	return nil
}

// maxPartitions bounds the allocation that a stored partition count can cause.
const maxPartitions = 1 << 20

// check returns an error unless the manifest's items are valid, contiguous and end at the remote end.
func (p *Partition) check() error {
	end := int64(-1)
	for _, item := range p.Items {
		if err := item.Validate(); err != nil {
			return err
		}
		s := item.Summary()
		if end >= 0 && s.BaseOffset != end {
			return fmt.Errorf("the manifest has a gap between offsets %d and %d", end, s.BaseOffset)
		}
		end = s.EndOffset
	}
	if end >= 0 && end != p.End || p.Start < 0 || p.Start > p.End {
		return fmt.Errorf("the manifest ends at offset %d, but the remote range is [%d, %d)", end, p.Start, p.End)
	}
	return nil
}
