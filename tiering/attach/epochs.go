package attach

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// workers limits the concurrent requests to a source's object store while a checkpoint is applied.
	workers = objectstore.MaxRequests
	// maxTailBytes bounds the total size of the segment tails that a pass reads concurrently to get their leader epochs. A
	// larger tail is read alone.
	maxTailBytes = 32 << 20
	// maxTails limits how many segment tails are read for their leader epochs each time a checkpoint is applied. While
	// partitions are being added, only one tail per worker (see workers) is read. Later polls read the rest.
	maxTails = 1024
	// maxEpochs bounds the leader epochs of a partition in the metadata. The oldest are dropped.
	maxEpochs = 256
)

func lacksEpochs(m command.AttachedManifest) bool { return len(m.Epochs) == 0 && len(m.Items) > 0 }

// readEpochs fills in the leader epochs of manifests that lack them, from the tail of each one's newest segment. A
// partition can be served without them, so a failure only sets p.tailErr and p.unfinished.
func (p *pass) readEpochs(ctx context.Context, all []command.AttachedManifest) {
	left := maxTails
	if p.added {
		left = workers
	}
	trees := manifest.New(manifest.Options{Source: p.read, Bucket: p.bucket, ClusterID: p.read.Root.ClusterID})
	memory := semaphore.NewWeighted(maxTailBytes)
	var group errgroup.Group
	group.SetLimit(workers)
	for i := range all {
		if !lacksEpochs(all[i]) {
			continue
		}
		left--
		if left < 0 {
			break
		}
		group.Go(func() error {
			err := p.readEpochsOf(ctx, trees, memory, &all[i])
			if segment.IsCorrupt(err) || manifest.IsCorrupt(err) || errors.Is(err, objectstore.ErrArchived) {
				return nil // a retry would fail too, and fetches of the object report the damage
			}
			return err
		})
	}
	p.tailErr = group.Wait()
	p.unfinished = p.unfinished || p.tailErr != nil || left < 0
}

func (p *pass) readEpochsOf(ctx context.Context, trees *manifest.Manifests, memory *semaphore.Weighted,
	m *command.AttachedManifest,
) (err error) {
	items := m.Items
	for newest(items).Level > 0 {
		if items, err = trees.Open(ctx, m.Partition, items[len(items)-1].(command.Reference)); err != nil {
			return err
		}
	}
	entry := items[len(items)-1].(command.SegmentEntry)
	topic, _ := p.read.Image().TopicInfoByID(m.Partition.ID)
	key := segment.KeyOf(topic.OriginID(p.read.Root.ClusterID, entry.Origin()), m.Partition, entry)
	bytes := min(int64(entry.TailBytes), maxTailBytes)
	if err := memory.Acquire(ctx, bytes); err != nil {
		return err
	}
	defer memory.Release(bytes)
	tail, err := segment.ReadTail(ctx, p.bucket, key.String(), entry.ObjectBytes, entry.TailBytes)
	if err != nil {
		return err
	}
	for _, start := range tail.LeaderEpochs[max(len(tail.LeaderEpochs)-maxEpochs, 0):] {
		if start.StartOffset < m.End {
			m.Epochs = append(m.Epochs, start)
			m.LeaderEpoch = max(m.LeaderEpoch, start.Epoch)
		}
	}
	return nil
}
