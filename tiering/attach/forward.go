package attach

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// fewSegments is the average number of segments in a partition up to which one listing of the whole topic is faster
// than parallel listings of its partitions.
const fewSegments = 8

// rollForward stores in p.forward the segments that the source uploaded after the checkpoint, unless another cluster
// has taken over the source. If reading one partition's segments fails, it stops, but keeps the segments already found
// for other partitions.
func (p *pass) rollForward(ctx context.Context) error {
	edges := make([][]checkpoint.Edge, len(p.wanted))
	err := inParallel(ctx, len(p.wanted), func(ctx context.Context, i int) (err error) {
		edges[i], err = p.edges(ctx, p.wanted[i])
		return err
	})
	if err != nil {
		return err
	}
	all := slices.Concat(edges...)
	found := make([][]command.SegmentEntry, len(all))
	err = inParallel(ctx, len(all), func(ctx context.Context, i int) error {
		forward, err := checkpoint.RollForward(ctx, p.bucket, all[i])
		if err == nil {
			found[i] = forward.Entries
		}
		return err
	})
	// Discard the results if a restored cluster has taken over: it may assign different records to the offsets that the
	// old cluster is still uploading.
	if claims, claimErr := checkpoint.Claims(ctx, p.bucket, p.read.Root.ClusterID); claimErr != nil || len(claims) > 0 {
		return claimErr
	}
	p.forward = map[kafka.TopicIDPartition][]command.SegmentEntry{}
	for i, entries := range found {
		p.forward[all[i].Partition] = entries
	}
	return err
}

func inParallel(ctx context.Context, count int, do func(context.Context, int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for i := range count {
		group.Go(func() error { return do(ctx, i) })
	}
	return group.Wait()
}

// edges returns the checkpointed end of each partition of a topic that may have segments newer than the checkpoint.
func (p *pass) edges(ctx context.Context, topic *checkpoint.Topic) (edges []checkpoint.Edge, err error) {
	cluster, segments := p.read.Root.ClusterID, int64(0)
	for i := range topic.Partitions {
		from := &topic.Partitions[i]
		segments += from.Segments
		edges = append(edges, checkpoint.Edge{
			ClusterID: cluster, Partition: kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, End: from.End,
			LeaderEpoch: newest(from.Items).LeaderEpoch,
		})
	}
	if len(edges) == 1 || segments > fewSegments*int64(len(edges)) {
		return edges, nil
	}
	ends := map[kafka.TopicIDPartition]int64{}
	err = p.bucket.List(ctx, segment.TopicPrefix(cluster, topic.ID), "", func(object objectstore.ObjectInfo) error {
		if key, err := segment.ParseKey(object.Key); err == nil {
			ends[key.Partition] = max(ends[key.Partition], key.EndOffset)
		}
		return nil
	})
	return slices.DeleteFunc(edges, func(edge checkpoint.Edge) bool { return ends[edge.Partition] <= edge.End }), err
}
