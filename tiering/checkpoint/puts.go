package checkpoint

import (
	"context"
	"fmt"
	"hash/crc32"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// putBytes limits the total size of the shards being uploaded, or read back, concurrently. A larger shard is uploaded
// alone.
const putBytes = 16 << 20

// shardPuts uploads shards in parallel. The first failure cancels the remaining uploads.
type shardPuts struct {
	writer *Writer
	ctx    context.Context // the context for the PUT requests
	group  *errgroup.Group
	room   *semaphore.Weighted
}

// withPuts calls write, and waits for the shard uploads that write starts. If it returns nil, all those shards are in
// the bucket.
func (w *Writer) withPuts(ctx context.Context, write func(*shardPuts) error) error {
	p := &shardPuts{writer: w, room: semaphore.NewWeighted(putBytes)}
	p.group, p.ctx = errgroup.WithContext(objectstore.WithFlow(ctx, w))
	p.group.SetLimit(objectstore.MaxRequests)
	err := write(p)
	if failure := p.group.Wait(); failure != nil {
		return failure
	}
	return err
}

// start begins uploading a shard in the background, and returns its reference.
func (p *shardPuts) start(id shardID, version int, contents []byte, digest [digestSize]byte) (shardRef, error) {
	if len(contents) > segment.MaxTailBytes {
		return shardRef{}, fmt.Errorf("shard %d of %s would have %d bytes, more than the limit of %d", id.number,
			id.kind, len(contents), segment.MaxTailBytes)
	}
	w, object := p.writer, seal(segment.KindShard, version, contents)
	ref := shardRef{
		shardID: id, id: timedID(w.options.NewID(), w.options.Now()), bytes: int64(len(object)),
		checksum: crc32.Checksum(object, castagnoli), digest: digest,
	}
	if err := p.room.Acquire(p.ctx, min(ref.bytes, putBytes)); err != nil {
		return ref, err
	}
	p.group.Go(func() error {
		defer p.room.Release(min(ref.bytes, putBytes))
		if err := putObject(p.ctx, w.options.Bucket, ref.key(w.options.ClusterID), object); err != nil {
			return fmt.Errorf("write a checkpoint shard: %w", err)
		}
		w.metrics.bytes.Add(float64(len(object)))
		return nil
	})
	return ref, nil
}
