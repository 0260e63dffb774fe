package fetch

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// remoteSegment is a segment object with its key.
type remoteSegment struct {
	entry     command.SegmentEntry
	key       string
	partition kafka.TopicIDPartition
}

func segmentOf(tree *manifest.Tree, entry command.SegmentEntry) remoteSegment {
	key := tree.Key(entry)
	return remoteSegment{entry: entry, key: key.String(), partition: key.Partition}
}

func (s remoteSegment) tailID() chunkID { return chunkID{s.entry.UploadID, tailChunk, 0} }

// firstID returns the id of the object's first large chunk, which holds all the data of a small object.
func (s remoteSegment) firstID() chunkID { return chunkID{s.entry.UploadID, largeChunk, 0} }

func (s remoteSegment) origin() cache.Origin {
	return cache.Origin{Partition: s.partition, EndOffset: s.entry.EndOffset}
}

// segmentsInMemory is like Tree.Segments, but never blocks. If a manifest object is not in memory, the sequence ends
// with an error and the object is loaded in the background.
func segmentsInMemory(ctx context.Context, tree *manifest.Tree, from, to int64) iter.Seq2[command.SegmentEntry, error] {
	return tree.Segments(withoutWaiting(ctx), from, to)
}

// withoutWaiting returns an already canceled context, which makes a manifest look-up fail instead of waiting for a
// download.
func withoutWaiting(ctx context.Context) context.Context {
	ended, cancel := context.WithCancel(ctx)
	cancel()
	return ended
}

// withTree calls use with the manifest. If an object is not found, it reloads the manifest and retries once, since
// retention may have just deleted the object. An object that is still listed but missing is lost.
func (r *Reader) withTree(ctx context.Context, tp kafka.TopicIDPartition, use func(*manifest.Tree) error) error {
	for attempt := 1; ; attempt++ {
		tree, err := r.options.Manifests.Get(ctx, tp)
		if err != nil {
			return err
		}
		err = use(tree)
		if !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
		if attempt > 1 {
			r.metrics.missing.Inc()
			return err
		}
		r.options.Manifests.Forget(tp)
	}
}

// find returns the remote segment that covers offset. It fails with kafka.OffsetOutOfRange below tree.Start, and with
// errPastEnd at or beyond the remote end.
func find(ctx context.Context, tree *manifest.Tree, offset int64) (command.SegmentEntry, error) {
	if offset < tree.Start {
		return command.SegmentEntry{}, fmt.Errorf("offset %d is below the log start offset %d: %w",
			offset, tree.Start, kafka.OffsetOutOfRange)
	}
	entry, found, err := tree.Find(ctx, offset)
	if found || err != nil {
		return entry, err
	}
	return entry, fmt.Errorf("offset %d: %w %d", offset, errPastEnd, tree.End)
}
