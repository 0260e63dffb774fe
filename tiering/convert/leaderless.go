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
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/upload"
)

// leaderless is the state of a partition without a leader during one attempt to convert its backup.
type leaderless struct {
	id      kafka.TopicIDPartition
	topic   image.TopicInfo
	spec    *image.Partition
	request requested
	covered bool           // the backup still covers its topic
	leader  kafka.BrokerID // the next one
	empty   bool           // the next leader starts without a log
	// complete is true if the next leader has every committed record, so that the election is clean after all.
	complete bool
	// prefersLeader is true if the partition waits for its backup only for a limited time. Its topic enables unclean
	// elections, the next leader has once been in sync, and no disk is known to be lost.
	prefersLeader bool
	// stableOnly limits the conversion to the records below the last stable offset, which need no markers. A marker would
	// contradict a log that is longer than the backup.
	stableOnly bool

	watermark checkpoint.Watermark // in the newest checkpoint
	backedUp  int64                // the end offset in the restore point
	entry     *backup.Entry        // the one that is converted
	sampled   *backup.Point        // see backup.Location.LastSampled
	problem   string               // why some records of the restore point cannot be converted, or ""
	guesses   []string             // the transactions that were aborted although their outcome is unknown
	err       error                // why the partition must keep waiting
}

func newLeaderless(img *image.Image, layers settings.BrokerLayers, change command.PartitionChange) *leaderless {
	l := &leaderless{
		id: change.Partition, leader: change.Leader, empty: change.Directories != nil,
		watermark: checkpoint.Watermark{Margin: checkpoint.MaxMargin}, // unless the checkpoint can be read
	}
	l.spec, _ = img.PartitionByID(l.id)
	l.topic, _ = img.TopicInfoByID(l.id.ID)
	l.complete = !l.empty && l.spec.CountsOn(l.leader) && !slices.Contains(l.spec.Restarted, l.leader)
	cfg, _ := settings.ResolveReadable(l.topic.Configs, layers.Lookup)
	l.prefersLeader = cfg.UncleanLeaderElection && !isNew(l.spec, l.leader) && !hasLostDisk(img, l.spec)
	l.stableOnly = l.complete
	return l
}

// hasLostDisk reports whether the broker of a replica runs without the replica's log directory.
func hasLostDisk(img *image.Image, p *image.Partition) bool {
	return slices.ContainsFunc(p.Replicas, func(id kafka.BrokerID) bool {
		broker, alive := img.Alive(id)
		return alive && !broker.Serves(p.Directory(id))
	})
}

// compareWith sets stableOnly, unless the next leader lacks records of an entry above its last stable offset.
func (l *leaderless) compareWith(ctx context.Context, e *backup.Entry, logs *logEnds) error {
	if e == nil || l.empty || l.stableOnly {
		return nil
	}
	if e.Stable >= e.End {
		l.stableOnly = true
		return nil
	}
	end, err := logs.of(ctx, l.leader, l.name())
	isOlder := end.Epoch != kafka.NoLeaderEpoch && end.Epoch < e.EndEpoch
	l.stableOnly = end.Offset >= e.End && !isOlder
	return err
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
func (c *Cluster) convert(ctx context.Context, partitions []*leaderless) (err error) {
	img := c.Metadata.Latest()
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
	if err := c.readWatermarks(ctx, img.ClusterID, partitions); err != nil {
		return nil, nil, err
	}
	topics, logs := map[kafka.TopicID]*restore.Topic{}, c.newLogEnds()
	for _, l := range partitions {
		if choice.Point == nil {
			l.problem = strings.Join(choice.Damaged, "; ")
			continue
		}
		e, tier := choice.Point.Entry(l.id), tierOf(l.spec)
		l.err = l.compareWith(ctx, e, logs)
		if l.err != nil || !l.gainsFrom(e) {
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
			Topic: topic, Entry: e, RemoteEnd: tier.End, From: max(tier.End, e.From), StableOnly: l.stableOnly,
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
	l.backedUp = e.End
	if e.Problem != "" {
		epoch = e.EndEpoch
	}
	if l.stableOnly {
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
