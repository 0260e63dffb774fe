package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// findTimeout is how long a starting broker waits for the newest restore point. It is short, because the broker waits
	// after every crash, and usually lacks nothing.
	findTimeout = 3 * time.Second
	// takeTimeout is how long it waits without progress once it knows that the backup has more.
	takeTimeout = 30 * time.Second
)

// CatchUp appends the records of the newest restore point to the only replicas that lack them, as after a disk snapshot
// or a power loss. All fields are required.
type CatchUp struct {
	Logger   *slog.Logger
	NodeID   kafka.BrokerID
	Location Location
	Image    func() *image.Image
	Layers   func(*image.Image) settings.BrokerLayers
	Propose  func(context.Context, command.Command) (any, error)
	Logs     *storage.Manager
	Config   func(*image.Image, *image.Topic) storage.Config
	Recall   storage.Recall
	Commits  Commits
	MayWrite func(context.Context) error // as in Options
	// Ceilings returns a function that gives the first offset that no client has seen, for a log that has reached one.
	Ceilings func(context.Context) (func(id kafka.TopicIDPartition, reached int64) int64, error)
}

// onlyLog is the log of a partition's only replica.
type onlyLog struct {
	*storage.Log // nil until create, if the disk is older than the partition

	id    kafka.TopicIDPartition
	entry *Entry
	epoch kafka.LeaderEpoch // the partition's current one
	// from is the end of the log before it takes batches, and reached the offset up to which it has all of them.
	from, reached int64
	err           error // why it takes no more
}

// Run must be called before the logs serve. It only logs its failures: such a log serves as it is, and the next round
// sets aside what it lacks.
func (c *CatchUp) Run(ctx context.Context) {
	if err := c.run(ctx); err != nil && ctx.Err() == nil {
		c.Logger.Warn("failed to complete the logs without other replicas from the continuous backup; any records that "+
			"they lack are set aside", "err", err)
	}
}

func (c *CatchUp) run(ctx context.Context) error {
	logs := c.onlyLogs()
	if len(logs) == 0 {
		return nil
	}
	finding, cancel := watchdog.WithTimeout(ctx, findTimeout)
	defer cancel()
	point, err := c.Location.pointAt(finding, math.MaxInt64)
	if point == nil {
		return err
	}
	logs = slices.DeleteFunc(logs, func(l *onlyLog) bool {
		l.entry = point.Entry(l.id)
		return !c.continuesHistory(l) || l.Log == nil && !c.create(l)
	})
	shorter := slices.DeleteFunc(slices.Clone(logs), func(l *onlyLog) bool { return !c.isShorter(l) })
	if len(shorter) == 0 || breakage.ShorterLogIgnoresBackup {
		return nil
	}
	ctx, cancel = watchdog.WithTimeout(ctx, takeTimeout)
	defer cancel()
	if err := c.MayWrite(ctx); err != nil { // the backup may belong to a history that an adoption gives up
		return err
	}
	if err := c.advanceMetadata(ctx, logs); err != nil {
		return err
	}
	continued := slices.DeleteFunc(slices.Clone(shorter), (*onlyLog).endsBeforeSnapshot)
	replaced := slices.DeleteFunc(shorter, func(l *onlyLog) bool { return !l.endsBeforeSnapshot() })
	err = errors.Join(c.raiseCeilings(ctx, logs), c.take(ctx, point, continued), c.takeCommits(ctx, point, replaced))
	for _, l := range logs {
		if l.err == nil {
			l.err = l.commitDecided(point.Committing)
		}
		c.finish(l)
	}
	return err
}

// onlyLogs returns the logs of this broker that have a backup and no other replica.
func (c *CatchUp) onlyLogs() (logs []*onlyLog) {
	img := c.Image()
	layers := c.Layers(img)
	for topic := range img.Topics() {
		if !slices.ContainsFunc(topic.Partitions, c.isOnlyReplica) {
			continue
		}
		if kind, covered := kindOf(topic.TopicInfo(), layers); !covered || kind == Transactions {
			continue
		}
		for i, p := range topic.Partitions {
			l := &onlyLog{id: kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, epoch: p.Epoch}
			log, err := c.Logs.Log(kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)})
			switch {
			case !c.isOnlyReplica(p):
			case errors.Is(err, kafka.UnknownTopicOrPartition):
				logs = append(logs, l)
			case err == nil && log.TopicID() == topic.ID && !log.Predates(topic.FirstEpoch):
				l.Log, l.from = log, log.EndOffset()
				logs = append(logs, l)
			}
		}
	}
	return logs
}

func (c *CatchUp) isOnlyReplica(p *image.Partition) bool {
	return len(p.Replicas) == 1 && p.Replicas[0] == c.NodeID
}

// create creates a missing log if the backup has records for it, and reports whether it has. The replica manager
// repeats a failed attempt, and reports it.
func (c *CatchUp) create(l *onlyLog) bool {
	img := c.Image()
	topic, found := img.TopicByID(l.id.ID)
	if !found || !c.isShorter(l) {
		return false
	}
	created := c.Logs.CreateAll([]storage.NewLog{{
		TopicPartition: kafka.TopicPartition{Topic: topic.Name, Partition: l.id.Partition}, TopicID: topic.ID,
		Config: c.Config(img, topic), Directory: topic.Partitions[l.id.Partition].Directory(c.NodeID),
	}})[0]
	l.Log = created.Log
	return created.Err == nil
}

// continuesHistory is false if a log has no entry, or one from before an undo or a quorum recovery. Those may have
// truncated it on purpose.
func (c *CatchUp) continuesHistory(l *onlyLog) bool {
	if l.entry == nil {
		return false
	}
	topic, _ := c.Image().TopicInfoByID(l.id.ID)
	epoch := l.entry.LeaderEpoch
	if l.entry.Problem != "" {
		epoch = l.entry.EndEpoch
	}
	return epoch >= topic.FirstEpoch && !epochs.FollowsRestore(epoch, l.epoch)
}

func (c *CatchUp) isShorter(l *onlyLog) bool { return l.entry.End > max(l.from, c.tierOf(l).End) }

func (c *CatchUp) tierOf(l *onlyLog) *image.TierState {
	if p, found := c.Image().PartitionByID(l.id); found && p.Tier != nil {
		return p.Tier
	}
	return &image.TierState{}
}

// advanceMetadata skips what the lost state may have used, because the metadata may have gone back with the logs.
func (c *CatchUp) advanceMetadata(ctx context.Context, logs []*onlyLog) error {
	for slices.ContainsFunc(logs, c.repeatsEpoch) {
		if _, err := c.Propose(ctx, command.BumpLeaderEpochs{Broker: c.NodeID}); err != nil {
			return fmt.Errorf("start new leader epochs: %w", err)
		}
	}
	for _, l := range logs {
		if p, found := c.Image().PartitionByID(l.id); found {
			l.epoch = p.Epoch
		}
	}
	// The backup may have producer ids that the metadata would give out again, and higher producer epochs than the
	// coordinator knows. In a new range, every producer that starts gets a new id, even with a known transactional id.
	next := (image.ProducerIDRange(c.Image().NextProducerID) + 1) << 32
	if _, err := c.Propose(ctx, command.SetNextProducerID{AtLeast: next}); err != nil {
		return fmt.Errorf("skip producer ids: %w", err)
	}
	return nil
}

// raiseCeilings keeps the logs from reusing the offsets of the records after the restore point. One shorter log shows
// that the disk has gone back, so any of them may have had such records.
func (c *CatchUp) raiseCeilings(ctx context.Context, logs []*onlyLog) error {
	ceilingOf, err := c.Ceilings(ctx)
	if err != nil {
		return fmt.Errorf("read the high watermarks in the newest checkpoint: %w", err)
	}
	for _, l := range logs {
		if l.entry.Kind != Records {
			continue
		}
		tier := c.tierOf(l)
		ceiling := ceilingOf(l.id, max(l.from, l.entry.End, tier.End, tier.Ceiling))
		_, err := c.Propose(ctx, command.RaiseCeiling{Partition: l.id, LeaderEpoch: l.epoch, Ceiling: ceiling})
		if err != nil {
			return fmt.Errorf("skip the offsets that %s may have used: %w", l.TopicPartition(), err)
		}
		watchdog.Progress(ctx)
	}
	return nil
}

// repeatsEpoch reports whether this broker would continue to lead in an epoch that the backup has seen.
func (c *CatchUp) repeatsEpoch(l *onlyLog) bool {
	p, found := c.Image().PartitionByID(l.id)
	return found && p.Leader == c.NodeID && p.Epoch <= l.entry.LeaderEpoch
}

// take appends the batches of a restore point to the logs.
func (c *CatchUp) take(ctx context.Context, point *Point, logs []*onlyLog) error {
	byID, from := map[kafka.TopicIDPartition]*onlyLog{}, map[kafka.TopicIDPartition]int64{}
	for _, l := range logs {
		l.err = c.reachRemoteEnd(ctx, l)
		l.from, l.reached = l.EndOffset(), l.EndOffset()
		if l.err == nil {
			byID[l.id], from[l.id] = l, l.from
		}
	}
	err := c.Location.Read(ctx, point, from, Reader{
		Part: func(part Part, data []byte) error {
			watchdog.Progress(ctx)
			if l := byID[part.Partition]; l.err == nil {
				l.err = l.append(part, data)
			}
			return nil
		},
		Damage: c.logDamage,
	})
	for _, l := range logs {
		if l.err == nil && l.reached < l.entry.End {
			l.err = fmt.Errorf("no batches were read from offset %d on", l.reached)
		}
	}
	return err
}

func (c *CatchUp) logDamage(damage *DamageError) error {
	c.Logger.Error("failed to read an object of the backup", "err", damage)
	return nil
}

var errDiverged = errors.New("it has other records at the same offsets")

// reachRemoteEnd makes a log that ends below the remote segments continue after them, as every leader does.
func (c *CatchUp) reachRemoteEnd(ctx context.Context, l *onlyLog) error {
	l.Follow(l.epoch)
	tier := c.tierOf(l)
	if l.EndOffset() < tier.End {
		l.NoteDiscard(max(l.LocalLogStartOffset(), l.LogStartOffset()))
		if err := l.StartAs(l.epoch, tier.End); err != nil {
			return err
		}
	} else if l.DivergesFrom(tier.Start, tier.End, tier.LastEpoch()) {
		return errDiverged
	}
	return c.Logs.RecallNow(ctx, l.Log, func(ctx context.Context, id kafka.TopicIDPartition, end int64) (
		*storage.RestoredLog, error,
	) {
		defer watchdog.Progress(ctx)
		return c.Recall(ctx, id, end)
	})
}

// append appends the batches of a part that follow the log, if the last one that both have is from the same epoch.
func (l *onlyLog) append(part Part, data []byte) error {
	if part.From > l.reached {
		return fmt.Errorf("the backup has no batches for the offsets [%d, %d)", l.reached, part.From)
	}
	var common record.Batch
	for len(data) > 0 {
		batch, rest, err := record.Next(data)
		if err != nil {
			return err
		}
		if batch.NextOffset() > l.from {
			if batch.BaseOffset() < l.from || batch.LeaderEpoch() < l.LatestEpoch() {
				return errDiverged
			}
			break
		}
		common, data = batch, rest
	}
	if common != nil && (&divergence{Epochs: l.Epochs(), End: l.from}).lacks(common) {
		return errDiverged
	}
	if _, err := l.AppendFetched(l.epoch, data); err != nil {
		return err
	}
	l.reached = max(l.reached, part.To)
	return nil
}

// commitDecided commits the open transactions whose commit was decided at the restore point, if the log ends there.
// Other partitions may have their markers, and a coordinator that has lost the decision would abort them here.
func (l *onlyLog) commitDecided(committing []Producer) error {
	endsAtPoint := l.EndOffset() == l.entry.End && l.EpochAt(l.entry.End-1) == l.entry.EndEpoch
	if l.entry.Problem != "" || !endsAtPoint {
		return nil
	}
	for _, open := range l.OpenTransactions() {
		at := slices.IndexFunc(committing, func(p Producer) bool { return p.ID == open.ProducerID })
		if at < 0 || open.ProducerEpoch > committing[at].Epoch {
			continue
		}
		marker := record.NewEndMarker(open.ProducerID, committing[at].Epoch, l.NowMs(),
			record.EndMarker{Type: record.Commit, CoordinatorEpoch: max(open.CoordinatorEpoch, 0)})
		marker.SetBaseOffset(l.EndOffset())
		marker.SetLeaderEpoch(l.epoch)
		l.Follow(l.epoch)
		if _, err := l.AppendFetched(l.epoch, marker); err != nil {
			return err
		}
	}
	return nil
}

// finish flushes what a log has taken, and logs the result.
func (c *CatchUp) finish(l *onlyLog) {
	logger := c.Logger.With("partition", l.TopicPartition().String())
	if l.EndOffset() > l.from {
		l.err = errors.Join(l.err, l.Flush())
		logger.Warn("log was shorter than the continuous backup, and has taken its records; any later ones are lost",
			"from", l.from, "to", l.EndOffset())
	}
	if l.err != nil {
		logger.Error("failed to complete a log from the continuous backup", "end", l.EndOffset(),
			"backup_end", l.entry.End, "err", l.err)
	}
}
