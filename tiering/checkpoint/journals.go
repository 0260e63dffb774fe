package checkpoint

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Committed offsets are stored in one shard per journal (partition of __consumer_offsets).
// The coordinator writes the shard when offsets change, and keeps reporting it to the controller until a checkpoint
// references it. The controller therefore persists no reports: its successor receives them again.

const (
	// reportedFor is how long a coordinator keeps reporting an unreferenced shard before it writes a new one.
	reportedFor = 12 * time.Hour
	// strayFor is how long an unreferenced shard is kept, since its coordinator may be unable to reach the
	// controller.
	strayFor = 24 * time.Hour
)

// report is a group coordinator's notice to the controller that it has written the shard for a partition of
// __consumer_offsets.
type report struct {
	ref       shardRef
	epoch     kafka.LeaderEpoch // the coordinator's leader epoch
	writtenAt time.Time         // set only on the coordinator; not sent
	// Set only on the controller: the sender, and the term in which the report arrived.
	from kafka.BrokerID
	term uint64
}

func (r *report) append(dst []byte) []byte {
	return r.ref.append(binary.AppendVarint(dst, int64(r.epoch)))
}

func readReport(c *command.Cursor) report { return report{epoch: c.LeaderEpoch(), ref: readRef(c)} }

// leads reports whether a broker leads the given partition of __consumer_offsets in a leader epoch.
func leads(img *image.Image, broker kafka.BrokerID, journal uint32, epoch kafka.LeaderEpoch) bool {
	if int64(journal) >= int64(journalsOf(img)) {
		return false
	}
	partition, found := img.Partition(kafka.TopicPartition{Topic: kafka.GroupMetadataTopic, Partition: int32(journal)})
	return found && partition.Leader == broker && partition.Epoch == epoch
}

// shardOfJournal builds the shard with the committed offsets of one partition of __consumer_offsets.
func shardOfJournal(journal Journal, journals int32) *shard {
	sortGroups(journal.Groups)
	return &shard{
		shardID: shardID{shardOfOffsets, uint32(journal.Partition)}, groups: journal.Groups, journals: journals,
	}
}

// offsetsDue reports whether it is time to check this broker's __consumer_offsets partitions for changed committed
// offsets.
func (w *Writer) offsetsDue() bool { return w.untilOffsets() <= 0 || w.tracker.isFlushing() }

// untilOffsets returns the time until the next check for changed committed offsets.
func (w *Writer) untilOffsets() time.Duration {
	if w.offsetsAt.IsZero() {
		return 0
	}
	return w.options.Interval - time.Since(w.offsetsAt)
}

// writeOffsets adds the group settings and the coordinators' reported shards to the draft. If own is true, it also
// writes shards for the __consumer_offsets partitions that the controller itself leads.
func (w *Writer) writeOffsets(ctx context.Context, d *draft, own bool) error {
	img := w.options.Metadata.Image()
	if err := w.putShard(d, groupConfigs(img)); err != nil {
		return err
	}
	if err := w.accept(ctx, d, img); err != nil {
		return err
	}
	journals := journalsOf(img)
	if own {
		err := w.journals(func(journal Journal) error {
			if !leads(w.options.Metadata.Image(), w.options.BrokerID, uint32(journal.Partition), journal.Epoch) {
				return nil
			}
			return w.putShard(d, shardOfJournal(journal, journals))
		})
		if err != nil {
			return fmt.Errorf("write committed offsets: %w", err)
		}
	}
	for number := range uint32(journals) {
		if _, written := d.refs[shardID{shardOfOffsets, number}]; !written {
			return nil // keep the old-format group shards until every __consumer_offsets partition has its own shard
		}
	}
	for id := range d.refs {
		if id.kind == shardOfGroups {
			d.drop(id)
		}
	}
	return nil
}

// accept adds the reported shards to the draft. It skips reports from an earlier leader epoch or controller term,
// since newer shards may exist. It also skips missing shards, which would make the checkpoint unusable.
func (w *Writer) accept(ctx context.Context, d *draft, img *image.Image) error {
	var fresh []report
	for _, r := range w.tracker.reports() {
		if r.term != w.term || !leads(img, r.from, r.ref.number, r.epoch) || d.refs[r.ref.shardID].id == r.ref.id {
			w.tracker.forget(r)
		} else {
			fresh = append(fresh, r)
		}
	}
	window := limit.Window[report]{Items: objectstore.MaxRequests}
	for r, err := range limit.Ordered(objectstore.WithFlow(ctx, w), window, limit.Each(fresh),
		func(ctx context.Context, r report) (report, error) {
			_, err := w.options.Bucket.Stat(ctx, r.ref.key(w.options.ClusterID))
			return r, err
		}) {
		switch {
		case errors.Is(err, objectstore.ErrNotFound):
			w.options.Logger.Warn(
				"committed offsets that a broker reported as written are missing from the object store",
				"broker", r.from, "journal", r.ref.number, "key", r.ref.key(w.options.ClusterID))
			w.tracker.forget(r)
		case err != nil:
			return fmt.Errorf("find the committed offsets that broker %d wrote: %w", r.from, err)
		default:
			d.take(r.ref)
		}
	}
	return nil
}

// reportOffsets writes a shard for each of this broker's __consumer_offsets partitions that differs from the newest
// checkpoint, and reports the shards to the controller. It checks for changes once per interval, but retries
// undelivered reports sooner.
func (w *Writer) reportOffsets(ctx context.Context) error {
	if w.journals == nil {
		return nil
	}
	if begun := time.Now(); w.offsetsDue() {
		reports, err := w.writeJournals(ctx)
		if err != nil {
			return fmt.Errorf("write committed offsets: %w", err)
		}
		w.undelivered, w.offsetsAt = reports, begun
	}
	if len(w.undelivered) == 0 {
		return nil
	}
	err := w.ask(ctx, 0, w.undelivered)
	if err == nil {
		w.undelivered = nil
	}
	return err
}

func (w *Writer) writeJournals(ctx context.Context) ([]report, error) {
	listed, err := w.listed(ctx)
	if err != nil {
		return nil, err
	}
	var reports []report
	journals, version := journalsOf(w.options.Metadata.Image()), versionOfLevel12
	err = w.withPuts(ctx, func(puts *shardPuts) error {
		return w.journals(func(journal Journal) (err error) {
			s := shardOfJournal(journal, journals)
			contents := s.append(nil, w.options.ClusterID)
			digest := digestOf(contents)
			if listed[s.shardID].digest == digest {
				delete(w.reported, s.shardID)
				return nil
			}
			last := w.reported[s.shardID]
			if last.epoch != journal.Epoch || last.ref.digest != digest || time.Since(last.writtenAt) > reportedFor ||
				listed[s.shardID].id == last.ref.id { // the controller found the shard damaged
				last = report{epoch: journal.Epoch, writtenAt: time.Now()}
				last.ref, err = puts.start(s.shardID, version, contents, digest)
			}
			reports = append(reports, last)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	for _, r := range reports {
		w.reported[r.ref.shardID] = r
	}
	return reports, nil
}

// listed returns the shards of the newest checkpoint, or none if it is damaged or deleted.
func (w *Writer) listed(ctx context.Context) (map[shardID]shardRef, error) {
	if w.followed == (command.CheckpointID{}) {
		return nil, nil
	}
	if w.followedRoot != nil && w.followedRoot.id() == w.followed {
		return w.followedRoot.refs(), nil
	}
	root, err := readRoot(ctx, w.options.Bucket, w.options.ClusterID, w.followedObject)
	if errors.Is(err, errRemoved) { // this broker's metadata is behind
		return nil, nil
	}
	var corrupt *CorruptError
	if errors.As(err, &corrupt) {
		w.options.Logger.Error("failed to read the latest checkpoint in the bucket", "err", err)
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the latest checkpoint: %w", err)
	}
	w.followedRoot = root
	return root.refs(), nil
}
