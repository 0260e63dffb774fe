package indexer

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/index"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

var (
	// errUnwanted ends a build because the segment has left the log, or the leader or the terms have changed.
	errUnwanted = errors.New("the index is no longer needed")
	// errNotLocal means that the local log does not have the same batches as a remote segment.
	errNotLocal = errors.New("the segment is not in the local log")
)

// indexNext builds the index of the partition's next pending segment, unless a suspected one turns out to be intact.
func (x *Indexer) indexNext(ctx context.Context, p *partition) (err error) {
	r := p.next()
	j := job{Indexer: x, partition: p, entry: r.entry, key: p.tree.Key(r.entry)}
	if r.suspected {
		if err = j.verify(ctx); !index.Unusable(err) {
			r.suspected, p.pending = false, p.pending[:len(p.pending)-1]
			return err
		}
		x.options.Logger.Warn("rebuilding a missing or damaged index", "key", j.key.IndexKey(), "err", err)
		r.suspected, r.indexBytes = false, 0
	}
	object, err := j.run(ctx)
	switch _, unreadable := errors.AsType[*rewrite.DamagedError](err); {
	case err == nil:
		r.indexed(object.Header, object.Size(), p.terms)
		r.failure, r.retryAt, p.pending = nil, time.Time{}, p.pending[:len(p.pending)-1]
		p.succeeded()
		return nil
	case errors.Is(err, errUnwanted) || j.check(ctx) == errUnwanted:
		p.retryAt = time.Now().Add(firstRetry) // assign or refresh drops the segment
		return nil
	case unreadable:
		x.options.Logger.Warn("failed to index a remote segment, retrying later", "key", j.key.String(), "err", err)
		r.failure, r.retryAt = err, time.Now().Add(lastRetry)
		p.queue()
		return nil
	}
	return err
}

// job builds the index of one segment.
type job struct {
	*Indexer
	partition *partition
	entry     command.SegmentEntry
	key       segment.Key
}

func (j job) verify(ctx context.Context) error {
	ctx, cancel := watchdog.WithTimeout(ctx, stallTimeout)
	defer cancel()
	header, err := index.ReadHeader(ctx, j.options.Bucket, j.key, j.entry.DataBytes)
	if err != nil {
		return err
	}
	return header.Verify(ctx, j.options.Bucket)
}

// run builds and uploads the index. The content of the result can no longer be read.
func (j job) run(ctx context.Context) (object *index.Object, err error) {
	if object, err = j.runFrom(ctx, j.readLocal); err == errNotLocal {
		object, err = j.runFrom(ctx, j.download)
	}
	return object, err
}

func (j job) runFrom(ctx context.Context, read func(context.Context, func(record.Batch) error) error) (
	*index.Object, error,
) {
	scratch, remove := j.options.Scratch()
	defer remove()
	builder := index.NewBuilder(index.BuildOptions{
		Segment: j.key, Terms: j.partition.terms, Salt: kafka.NewUUID(), BlockBytes: j.options.BlockBytes,
		Scratch: scratch, Heavy: j.options.Heavy, Schemas: j.schemasOf(ctx, j.partition),
	})
	if err := read(ctx, builder.Add); err != nil {
		return nil, err
	}
	object, err := builder.Finish(ctx)
	if err != nil {
		return nil, err
	}
	return object, j.upload(ctx, object)
}

// upload stores the index. Garbage collection or an erasure may already have looked for it if the segment has left the
// log, so upload checks the manifest before the PUT, and DeleteLate checks it again afterwards.
func (j job) upload(ctx context.Context, object *index.Object) error {
	ctx, cancel := watchdog.WithTimeout(ctx, stallTimeout)
	defer cancel()
	if err := j.options.Metadata.WaitReady(ctx); err != nil {
		return err
	}
	if err := j.check(ctx); err != nil {
		return err
	}
	defer j.options.DeleteLate(j.key.IndexKey()) // a failed PUT may have stored the object too
	return j.options.Bucket.Put(ctx, j.key.IndexKey(), object, object.Size(), objectstore.PutOptions{})
}

// check returns errUnwanted if this broker should no longer write the index.
func (j job) check(ctx context.Context) error {
	img := j.options.Metadata.Image()
	topic, _ := img.TopicInfoByID(j.key.Partition.ID)
	p, found := img.PartitionByID(j.key.Partition)
	if !found || p.Tier == nil || p.Leader != j.options.BrokerID ||
		!slices.Equal(settings.IndexTerms(topic.Configs), j.partition.terms) {
		return errUnwanted
	}
	if p.Tier.Version == j.partition.tree.Version {
		return nil
	}
	ctx, cancel := watchdog.WithTimeout(ctx, stallTimeout)
	defer cancel()
	tree, err := j.options.Manifests.Get(ctx, j.key.Partition)
	if err != nil {
		return err
	}
	if item, err := tree.Lookup(ctx, j.key); item != nil || err != nil {
		return err
	}
	return errUnwanted
}

// download reads the segment from the bucket, within the rate limit.
func (j job) download(ctx context.Context, visit func(record.Batch) error) error {
	storedShare := min(float64(j.entry.ObjectBytes)/float64(j.entry.DataBytes), 1)
	unpaid := int64(0)
	return j.options.Rewriter.Scan(ctx, rewrite.Listed(j.key, j.entry), func(batch record.Batch) error {
		if unpaid += int64(len(batch)); unpaid >= j.options.BlockBytes {
			if _, err := j.rate.Spend(ctx, int64(float64(unpaid)*storedShare)); err != nil {
				return err
			}
			if err := j.check(ctx); err != nil {
				return err
			}
			unpaid = 0
		}
		return visit(batch)
	})
}

// readLocal reads the segment from the local log, or returns errNotLocal. Compaction changes the local and the remote
// copy separately, so the same range and size do not prove the same records. The object's checksums do.
func (j job) readLocal(ctx context.Context, visit func(record.Batch) error) error {
	log, err := j.options.Local(j.partition.name)
	if err != nil || !slices.ContainsFunc(log.Segments(), func(s storage.SegmentInfo) bool {
		return s.Sealed && s.BaseOffset == j.entry.BaseOffset && s.Size == j.entry.DataBytes
	}) {
		return errNotLocal
	}
	local, err := log.OpenSegment(j.entry.BaseOffset)
	if err != nil {
		return errNotLocal
	}
	defer local.Close()
	limited, cancel := watchdog.WithTimeout(ctx, stallTimeout)
	defer cancel()
	tail, err := j.partition.tree.ReadTail(limited, j.options.Bucket, j.entry)
	if err != nil {
		return errNotLocal // download classifies the failure
	}
	sums := chunkSums{size: tail.ChunkBytes}
	for ctx.Err() == nil {
		batch, err := local.Next()
		if err == io.EOF && slices.Equal(sums.all, tail.Checksums) {
			return nil
		}
		if err != nil {
			return errNotLocal
		}
		for step := range j.options.Heavy.Steps(batch) {
			sums.add(step)
		}
		if err := visit(batch); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// chunkSums computes the checksums of a segment's chunks, as segment.Tail has them.
type chunkSums struct {
	size, position int64
	all            []uint32
}

func (c *chunkSums) add(data []byte) {
	for len(data) > 0 {
		if c.position%c.size == 0 {
			c.all = append(c.all, 0)
		}
		n := min(int64(len(data)), c.size-c.position%c.size)
		last := &c.all[len(c.all)-1]
		*last, data, c.position = record.UpdateCRC(*last, data[:n]), data[n:], c.position+n
	}
}
