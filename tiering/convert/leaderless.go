package convert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/upload"
)

// leaderless is the state of a partition without a leader during one attempt to convert its backup.
type leaderless struct {
	id    kafka.TopicIDPartition
	topic image.TopicInfo
	spec  *image.Partition
	// empty is true if the next leader starts without a log. Otherwise only stable records are converted, because a marker
	// after them would contradict a log that is longer than the backup.
	empty bool
	// complete is true if the next leader has every committed record, so that the election is clean after all.
	complete bool
	backedUp int64         // the end offset in the restore point
	entry    *backup.Entry // the one that is converted
	sampled  *backup.Point // see backup.Location.LastSampled
	problem  string        // why some records of the restore point cannot be converted, or ""
	guesses  []string      // the transactions that were aborted although their outcome is unknown
	err      error         // why the partition must keep waiting
}

func newLeaderless(img *image.Image, change command.PartitionChange) *leaderless {
	l := &leaderless{id: change.Partition}
	l.spec, _ = img.PartitionByID(l.id)
	l.topic, _ = img.TopicInfoByID(l.id.ID)
	l.empty = startsEmpty(l.spec, change)
	l.complete = !l.empty && l.spec.CountsOn(change.Leader) && !slices.Contains(l.spec.Restarted, change.Leader)
	return l
}

// startsEmpty reports whether the leader that a change elects has lost its log directory, or has never been in sync.
func startsEmpty(p *image.Partition, change command.PartitionChange) bool {
	return change.Directories != nil || isNew(p, change.Leader)
}

// isNew reports whether a reassignment is adding a replica that is not known to have caught up.
func isNew(p *image.Partition, id kafka.BrokerID) bool {
	return slices.Contains(p.Adding, id) && !p.CountsOn(id) && !slices.Contains(p.Witnesses, id)
}

func (l *leaderless) name() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: l.topic.Name, Partition: l.id.Partition}
}

func tierOf(p *image.Partition) image.TierState {
	if p.Tier == nil {
		return image.TierState{}
	}
	return *p.Tier
}

// convert commits the records of the newest restore point as remote segments. An error that concerns only one partition
// is stored in it.
func (c *Cluster) convert(ctx context.Context, img *image.Image, partitions []*leaderless) (err error) {
	if len(partitions) == 0 {
		return nil
	}
	conversions, point, err := c.plan(ctx, img, partitions)
	if err != nil || len(conversions) == 0 {
		return err
	}
	store, closeStore, err := c.OpenStore()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeStore()) }()
	byID := map[kafka.TopicIDPartition]*leaderless{}
	for _, l := range partitions {
		byID[l.id] = l
	}
	err = (&converter{
		options: Options{Bucket: c.Bucket, FS: c.FS, Dir: c.Dir, Store: store, AllowDamaged: true},
		cluster: img.ClusterID, layers: c.Layers(img), point: point,
		noteDamage: func(damage *backup.DamageError) {
			c.Logger.Error("failed to read an object of the backup", "err", damage)
		},
		upload: func(ctx context.Context, scratch upload.Scratch, random *rand.Rand) error {
			l := byID[scratch.Partition.ID]
			scratch.Decided = c.commits(l, scratch.Log)
			l.err = c.Commit(ctx, scratch, random)
			return nil
		},
	}).run(ctx, conversions)
	for _, one := range conversions {
		byID[one.Entry.Partition].problem = one.Entry.Problem
	}
	return err
}

// plan returns the conversions that add records to the remote segments, and the restore point that has them.
func (c *Cluster) plan(ctx context.Context, img *image.Image, partitions []*leaderless) (
	conversions []restore.Conversion, _ *backup.Point, _ error,
) {
	ctx, cancel := watchdog.WithTimeout(ctx, readTimeout)
	defer cancel()
	if err := c.MayWrite(ctx); err != nil { // the restore points in the bucket may belong to another history
		return nil, nil, err
	}
	location := backup.Location{Bucket: c.Bucket, Cluster: img.ClusterID}
	choice, err := location.Choose(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("read the newest restore point: %w", err)
	}
	topics := map[kafka.TopicID]*restore.Topic{}
	for _, l := range partitions {
		if choice.Point == nil {
			l.problem = strings.Join(choice.Damaged, "; ")
			continue
		}
		e, tier := choice.Point.Entry(l.id), tierOf(l.spec)
		if !l.gainsFrom(e) {
			continue
		}
		if l.sampled, err = location.LastSampled(ctx, choice.Point, e); err != nil {
			return nil, nil, fmt.Errorf("read the last restore point of %s: %w", l.name(), err)
		}
		p := restore.Partition{
			LeaderEpoch: l.spec.Epoch, Start: tier.Start, Segments: tier.Segments, EndEpoch: tier.LastEpoch(),
		}
		if tier.Segments > 0 {
			restored, err := c.Recall(ctx, l.id, tier.End)
			if err == nil {
				p.Epochs, p.Producers = restored.Epochs, restored.Producers
			} else if !errors.Is(err, storage.ErrRemoteDamaged) {
				l.err = fmt.Errorf("read the newest remote segment: %w", err)
				continue
			}
		}
		topic := cmp.Or(topics[l.id.ID], &restore.Topic{ID: l.id.ID, Name: l.topic.Name, Configs: l.topic.Configs})
		for len(topic.Partitions) <= int(l.id.Partition) {
			topic.Partitions = append(topic.Partitions, restore.Partition{})
		}
		topics[l.id.ID], topic.Partitions[l.id.Partition] = topic, p
		l.entry, e.Problem = e, "" // from here on, it is the result of the conversion
		conversions = append(conversions, restore.Conversion{
			Topic: topic, Entry: e, RemoteEnd: tier.End, From: max(tier.End, e.From), StableOnly: !l.empty,
		})
	}
	return conversions, choice.Point, nil
}

// gainsFrom reports whether an entry, which may be nil, continues the partition's remote segments. It rejects an entry
// from before an undo or a quorum recovery, which may have truncated its records.
func (l *leaderless) gainsFrom(e *backup.Entry) bool {
	if e == nil {
		return false
	}
	tier, epoch, end := tierOf(l.spec), e.LeaderEpoch, e.End
	if l.backedUp = e.End; e.Problem != "" {
		epoch = e.EndEpoch
	}
	if !l.empty {
		end = min(end, e.Stable)
	}
	switch {
	case end <= max(tier.End, e.From) || epoch < l.topic.FirstEpoch || epochs.FollowsRestore(epoch, l.spec.Epoch):
		return false
	case e.From > tier.End && (tier.Segments > 0 || e.From > e.Start):
		l.problem = fmt.Sprintf("the offsets [%d, %d) before its backup are missing", tier.End, e.From)
		return false
	}
	return true
}
