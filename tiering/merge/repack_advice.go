package merge

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// advicePartitions is the number of partitions whose newest object is sampled. Older objects are not read, because that
// can move them into a dearer storage class.
const advicePartitions = 4

// PackAdvice compares new objects of a topic with what they would be if the broker recompressed batches with LZ4.
// Columns cannot look into batches that are compressed with zstd or gzip.
type PackAdvice struct {
	Codec               record.Codec // zstd or gzip; None if the samples have neither
	Bytes, RecodedBytes int64        // the stored size of the samples, as they are and recompressed
}

// Advise samples the newest objects of a topic that uses columns. It works on any node.
func (r *Repacker) Advise(ctx context.Context, topic *image.Topic) (sum PackAdvice, err error) {
	if !r.options.Packer.InColumns(topic.ID) || topic.Linked() { // a link copies batches as they are
		return sum, nil
	}
	var found [advicePartitions]PackAdvice
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, packFlow{}))
	taken := 0
	for number, partition := range topic.Partitions {
		if partition.Tier == nil || partition.Tier.Bytes == 0 || taken == len(found) {
			continue
		}
		result := &found[taken]
		taken++
		group.Go(func() (err error) {
			*result, err = r.adviseOn(ctx, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(number)})
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return PackAdvice{}, fmt.Errorf("sample the newest objects of topic %s: %w", topic.Name, err)
	}
	for _, one := range found {
		sum = PackAdvice{max(sum.Codec, one.Codec), sum.Bytes + one.Bytes, sum.RecodedBytes + one.RecodedBytes}
	}
	return sum, nil
}

// adviseOn samples the start of a partition's last segment.
func (r *Repacker) adviseOn(ctx context.Context, tp kafka.TopicIDPartition) (PackAdvice, error) {
	tree, err := r.options.Manifests.Get(ctx, tp)
	if err != nil {
		return PackAdvice{}, err
	}
	entry, _, err := locate(ctx, tree, 1)
	if err != nil || entry.DataBytes == 0 {
		return PackAdvice{}, err
	}
	chunk, _, err := r.read(ctx, tree, entry, 0)
	if err != nil {
		return PackAdvice{}, err
	}
	return r.recode(ctx, chunk)
}

// recode measures the whole batches at the start of a chunk, until they fill a chunk after recompression. That chunk
// cuts the last batch, which therefore stays opaque, as one in each chunk of an object does.
func (r *Repacker) recode(ctx context.Context, chunk []byte) (advice PackAdvice, err error) {
	var recoded []byte
	it := record.Iterator{MaxDecompressed: 4 * segment.DefaultChunkBytes}
	size := 0
	for size < len(chunk) && len(recoded) < segment.DefaultChunkBytes {
		r.options.Heavy.Yield()
		batch, _, err := record.Next(chunk[size:])
		if err != nil {
			break // the chunk cuts this batch
		}
		stored, codec := batch, record.None
		if (batch.Codec() == record.Zstd || batch.Codec() == record.Gzip) && it.Reset(batch) == nil {
			stored, codec = it.InLZ4(), batch.Codec()
		}
		recoded, size, advice.Codec = append(recoded, stored...), size+len(batch), max(advice.Codec, codec)
	}
	if size == 0 {
		return advice, nil
	}
	before, err := r.codec.StoredSize(ctx, chunk[:size], true)
	advice.Bytes = int64(before)
	if err != nil || advice.Codec == record.None {
		advice.RecodedBytes = advice.Bytes
		return advice, err
	}
	for part := range slices.Chunk(recoded, segment.DefaultChunkBytes) {
		after, err := r.codec.StoredSize(ctx, part, true)
		if err != nil {
			return advice, err
		}
		advice.RecodedBytes += int64(after)
	}
	return advice, nil
}
