package checkpoint

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Leaders report the watermarks of their tiered partitions (progress.go). The controller keeps the last report of each
// partition (ledger.go), and writes all of them with every checkpoint. Its successor continues from the newest
// checkpoint.

// maxMarks is the maximum number of watermarks in one shard or request, about 1.5 MiB when encoded.
const maxMarks = 50_000

// mark is a Watermark with its partition and leader epoch. Its margin may be below MinMargin.
type mark struct {
	tp    kafka.TopicIDPartition
	epoch kafka.LeaderEpoch // the epoch of the leader that reported the watermark
	Watermark
}

func appendMark(dst []byte, m mark) []byte {
	dst = binary.AppendVarint(command.AppendPartition(dst, m.tp), int64(m.epoch))
	dst = binary.AppendVarint(binary.AppendVarint(dst, m.Offset), m.Margin)
	return binary.AppendVarint(binary.AppendVarint(dst, m.ReportedAt), m.GapStart)
}

func readMarks(c *command.Cursor) []mark {
	const minBytes = 16 + 6
	return list(c, minBytes, func(c *command.Cursor) mark {
		m := mark{tp: c.Partition(), epoch: c.LeaderEpoch()}
		m.Watermark = Watermark{Known: true, Offset: c.Int64(), Margin: c.Int64(), ReportedAt: c.Int64(), GapStart: c.Int64()}
		if m.Offset < 0 || m.Margin < 0 || m.Margin > MaxMargin {
			c.Fail(fmt.Sprintf("a watermark at offset %d with a margin of %d", m.Offset, m.Margin))
		}
		return m
	})
}

// joinWatermarks adds the watermarks to the partitions.
func joinWatermarks(shards []*shard, byID map[kafka.TopicID]*Topic) {
	for _, s := range shards {
		for _, m := range s.marks {
			topic := byID[m.tp.ID]
			if topic != nil && m.tp.Partition >= 0 && int(m.tp.Partition) < len(topic.Partitions) {
				m.Margin = m.margin()
				topic.Partitions[m.tp.Partition].Watermark = m.Watermark
			}
		}
	}
}

func holdsWatermarks(ref shardRef) bool { return ref.kind == shardOfWatermarks }

// isTiered reports whether a partition has tiered storage enabled or still has remote segments, as it does while tiered
// storage is being disabled. A restore continues the log in both cases.
func isTiered(configs map[string]string, p *image.Partition) bool {
	return settings.IsTiered(configs) || p.Tier != nil && p.Tier.Segments > 0
}

// tierOf returns the tier state of a partition of a live or deleted topic, or the zero value.
func tierOf(img *image.Image, tp kafka.TopicIDPartition) image.TierState {
	p, found := img.PartitionByID(tp)
	if !found {
		p, found = img.DeletedPartition(tp)
	}
	if !found || p.Tier == nil {
		return image.TierState{}
	}
	return *p.Tier
}

// takeWatermarks returns the watermarks for the next checkpoint. due is true if they alone require a new checkpoint.
func (w *Writer) takeWatermarks(img *image.Image, intervalOver bool) (
	marks map[kafka.TopicIDPartition]mark, due bool, err error,
) {
	if own := w.sampleLogs(true); len(own) > 0 {
		if _, err := w.hear(w.options.BrokerID, own); err != nil {
			return nil, false, err
		}
	}
	marks = w.ledger.snapshot(img)
	saved := w.ledger.savedIn(w.term)
	for _, m := range marks {
		if p := saved.protection(m.tp); p.runsLow(img, m) || w.isFirstRecord(saved, m) || intervalOver && p.isBehind(m) {
			return marks, true, nil
		}
	}
	return marks, false, nil
}

// writeWatermarks writes watermark shards that no other root shares, so that a corrupt one spoils only that
// checkpoint.
func (w *Writer) writeWatermarks(ctx context.Context, next *Root, marks map[kafka.TopicIDPartition]mark) error {
	next.shards = slices.DeleteFunc(next.shards, holdsWatermarks)
	sorted := slices.SortedFunc(maps.Values(marks), func(a, b mark) int {
		return cmp.Or(bytes.Compare(a.tp.ID[:], b.tp.ID[:]), cmp.Compare(a.tp.Partition, b.tp.Partition))
	})
	return w.withPuts(ctx, func(puts *shardPuts) error {
		s := &shard{shardID: shardID{kind: shardOfWatermarks}}
		for some := range slices.Chunk(sorted, maxMarks) {
			s.marks = some
			contents := s.append(nil, w.options.ClusterID)
			ref, err := puts.start(s.shardID, versionOfLevel9, contents, digestOf(contents))
			if err != nil {
				return err
			}
			next.shards = append(next.shards, ref)
			s.number++
		}
		sortRefs(next.shards)
		return nil
	})
}

// loadWatermarks initializes the ledger from the newest checkpoint whose watermark shards are intact.
func (w *Writer) loadWatermarks(ctx context.Context) (err error) {
	var stored []mark
	for _, root := range slices.Backward(w.roots) {
		if stored, err = readWatermarks(ctx, w.options.Bucket, root); err == nil {
			break
		}
		if _, corrupt := errors.AsType[*CorruptError](err); !corrupt {
			return fmt.Errorf("read the watermarks of the latest checkpoint: %w", err)
		}
		if !w.lost { // if w.lost is set, the ownership check has already reported the damage
			w.options.Logger.Error("failed to read a checkpoint in the bucket; using other checkpoints", "err", err)
		}
	}
	img := w.options.Metadata.Image()
	w.ledger.recall(img, append(stored, w.inherited(ctx, img, stored)...))
	return nil
}

// inherited returns the predecessor cluster's watermarks for restored partitions that have none in stored. They are
// worth keeping because their margins reflect the traffic that is about to resume, and because no leader reports a new
// watermark for a deleted topic.
func (w *Writer) inherited(ctx context.Context, img *image.Image, stored []mark) (marks []mark) {
	known := make(map[kafka.TopicIDPartition]bool, len(stored))
	for _, m := range stored {
		known[m.tp] = true
	}
	topics := slices.Collect(img.Topics())
	for deleted := range img.DeletedTopics() {
		topics = append(topics, deleted.Topic)
	}
	var predecessors []kafka.UUID
	wanted := map[kafka.TopicIDPartition]kafka.UUID{}
	for _, topic := range topics {
		if len(topic.Origins) < 2 || topic.Attached() {
			continue
		}
		predecessor := topic.Origins[len(topic.Origins)-2]
		for i, p := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			if known[tp] || !isTiered(topic.Configs, p) {
				continue
			}
			wanted[tp] = predecessor
			if !slices.Contains(predecessors, predecessor) {
				predecessors = append(predecessors, predecessor)
			}
		}
	}
	for _, predecessor := range predecessors {
		theirs, err := newestWatermarks(ctx, w.options.Bucket, predecessor)
		if err != nil && ctx.Err() == nil { // another cluster's objects must not hold up the checkpoints of this one
			w.options.Logger.Warn("failed to read the watermarks of the cluster that topics were restored from; their "+
				"margins start at the minimum", "cluster", predecessor.Hex(), "err", err)
		}
		marks = append(marks, slices.DeleteFunc(theirs, func(m mark) bool { return wanted[m.tp] != predecessor })...)
	}
	return marks
}

// newestWatermarks reads the watermarks of a cluster's newest checkpoint that has them intact.
func newestWatermarks(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (marks []mark, err error) {
	objects, err := listRoots(ctx, bucket, cluster)
	for _, object := range slices.Backward(objects) {
		var root *Root
		if root, err = readRoot(ctx, bucket, cluster, object); err == nil {
			marks, err = readWatermarks(ctx, bucket, root)
		}
		if _, corrupt := errors.AsType[*CorruptError](err); !corrupt {
			break
		}
	}
	return marks, err
}

func readWatermarks(ctx context.Context, bucket objectstore.Bucket, root *Root) (marks []mark, err error) {
	for _, ref := range root.shards {
		if !holdsWatermarks(ref) {
			continue
		}
		s, err := readShard(ctx, bucket, root.ClusterID, &ref)
		if errors.Is(err, objectstore.ErrNotFound) {
			err = missingShard(ctx, bucket, root.Key(), err)
		}
		if err != nil {
			return nil, err
		}
		marks = append(marks, s.marks...)
	}
	return marks, nil
}
