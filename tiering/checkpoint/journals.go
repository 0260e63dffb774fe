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

// From feature level 1 on the offsets of groups lie in a shard for each journal. Its coordinator writes it when offsets
// have changed, and reports it to the controller until a checkpoint names it. So nothing has to survive on the
// controller: its successor is told again.

const (
	// reportedFor is how long a shard is reported that no checkpoint takes. After that it is written anew.
	reportedFor = 12 * time.Hour
	// strayFor is how long a shard that no checkpoint names is left alone: its coordinator may be cut off.
	strayFor = 24 * time.Hour
)

// report is what a coordinator tells the controller of a journal that it leads.
type report struct {
	ref       shardRef
	epoch     kafka.LeaderEpoch // in which it leads the journal
	writtenAt time.Time         // known to the coordinator only
	// Known to the controller only: who has told it, and in which term.
	from kafka.BrokerID
	term uint64
}

func (r *report) append(dst []byte) []byte {
	return r.ref.append(binary.AppendVarint(dst, int64(r.epoch)))
}

func readReport(c *command.Cursor) report { return report{epoch: c.LeaderEpoch(), ref: readRef(c)} }

// leads reports whether a broker leads a journal in an epoch.
func leads(img *image.Image, broker kafka.BrokerID, journal uint32, epoch kafka.LeaderEpoch) bool {
	if int64(journal) >= int64(journalsOf(img)) {
		return false
	}
	partition, found := img.Partition(kafka.TopicPartition{Topic: kafka.GroupMetadataTopic, Partition: int32(journal)})
	return found && partition.Leader == broker && partition.Epoch == epoch
}

// shardOfJournal is what a checkpoint has of a journal.
func shardOfJournal(journal Journal, journals int32) *shard {
	sortGroups(journal.Groups)
	return &shard{
		shardID: shardID{shardOfOffsets, uint32(journal.Partition)}, groups: journal.Groups, journals: journals,
	}
}

// offsetsDue reports whether the journals that this broker coordinates are to be looked at.
func (w *Writer) offsetsDue() bool { return w.untilOffsets() <= 0 || w.tracker.isFlushing() }

// untilOffsets is how long that has time.
func (w *Writer) untilOffsets() time.Duration {
	if w.offsetsAt.IsZero() {
		return 0
	}
	return w.options.Interval - time.Since(w.offsetsAt)
}

// writeOffsets takes over what the coordinators have reported. own has it write the journals that the controller
// coordinates itself, too.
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
			return nil // what was known of its groups before stays
		}
	}
	for number := range uint32(groupShards) {
		d.drop(shardID{shardOfGroups, number})
	}
	return nil
}

// accept makes the reported shards part of the next checkpoint, unless they are of an earlier leader or were heard by
// an earlier controller: there may be newer ones. One that is gone would make the checkpoint useless.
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

// reportOffsets writes the journals that this broker coordinates where the newest checkpoint has something else, and
// tells the controller. Once an interval it looks at them; what the controller has not heard it is told again sooner.
func (w *Writer) reportOffsets(ctx context.Context) error {
	if w.journals == nil || w.level() == 0 {
		return nil
	}
	if begun := time.Now(); w.offsetsDue() {
		reports, err := w.writeJournals(ctx)
		if err != nil {
			return fmt.Errorf("write committed offsets: %w", err)
		}
		w.unheard, w.offsetsAt = reports, begun
	}
	if len(w.unheard) == 0 {
		return nil
	}
	err := w.ask(ctx, 0, w.unheard)
	if err == nil {
		w.unheard = nil
	}
	return err
}

func (w *Writer) writeJournals(ctx context.Context) ([]report, error) {
	listed, err := w.listed(ctx)
	if err != nil {
		return nil, err
	}
	var reports []report
	journals, version := journalsOf(w.options.Metadata.Image()), versionAt(w.level())
	err = w.withPuts(ctx, func(puts *shardPuts) error {
		return w.journals(func(journal Journal) (err error) {
			s := shardOfJournal(journal, journals)
			contents := s.append(nil, w.options.ClusterID, version)
			digest := digestOf(contents)
			if listed[s.shardID].digest == digest {
				delete(w.reported, s.shardID)
				return nil
			}
			last := w.reported[s.shardID]
			if last.epoch != journal.Epoch || last.ref.digest != digest || time.Since(last.writtenAt) > reportedFor ||
				listed[s.shardID].id == last.ref.id { // the controller has found it damaged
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

// listed is what the newest checkpoint consists of. Of one that is damaged or deleted nothing is known.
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
