package backup

import (
	"context"
	"errors"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/watchdog"
)

// commitsPerBatch keeps the batches that takeCommits writes far below a segment's size.
const commitsPerBatch = 1000

// Commits replays a snapshot of __consumer_offsets and the batches after it, and commits the open transactions of the
// given producers. It passes the key and the value of each committed offset to visit.
type Commits func(snapshot, batches []byte, committing []Producer, visit func(key, value []byte) error) error

// endsBeforeSnapshot reports whether a snapshot has replaced the batches that follow a log of __consumer_offsets.
func (l *onlyLog) endsBeforeSnapshot() bool {
	return l.entry.Snapshot != (Object{}) && l.from < l.entry.From
}

// takeCommits writes the committed offsets of a restore point to logs that end before their snapshots. The records are
// new ones, in the current leader epoch. Members and share groups stay as the log has them.
func (c *CatchUp) takeCommits(ctx context.Context, point *Point, logs []*onlyLog) error {
	if len(logs) == 0 {
		return nil
	}
	snapshots, batches, reached, err := c.readOffsets(ctx, point, logs)
	if err != nil {
		return err
	}
	for _, l := range logs {
		switch {
		case l.LatestEpoch() > l.entry.EndEpoch: // it has served since, and may have newer commits
			l.err = errDiverged
		case reached[l.id] != l.entry.End:
			l.err = errors.New("its backup objects are missing or corrupt")
		default:
			l.err = c.appendCommits(l, snapshots[l.id], batches[l.id], point.Committing)
		}
		watchdog.Progress(ctx)
	}
	return nil
}

// readOffsets returns the snapshot of each log, the batches after it, and the offset at which these end.
func (c *CatchUp) readOffsets(ctx context.Context, point *Point, logs []*onlyLog) (
	snapshots, batches map[kafka.TopicIDPartition][]byte, reached map[kafka.TopicIDPartition]int64, err error,
) {
	snapshots, batches = map[kafka.TopicIDPartition][]byte{}, map[kafka.TopicIDPartition][]byte{}
	reached = map[kafka.TopicIDPartition]int64{}
	err = c.Location.ReadSnapshots(ctx, point, Reader{Damage: c.logDamage, Part: func(part Part, data []byte) error {
		snapshots[part.Partition], reached[part.Partition] = data, part.To
		return nil
	}})
	if err != nil {
		return nil, nil, nil, err
	}
	from := map[kafka.TopicIDPartition]int64{}
	for _, l := range logs {
		from[l.id] = l.entry.From
	}
	err = c.Location.Read(ctx, point, from, Reader{Damage: c.logDamage, Part: func(part Part, data []byte) error {
		watchdog.Progress(ctx)
		if part.From == reached[part.Partition] {
			batches[part.Partition], reached[part.Partition] = append(batches[part.Partition], data...), part.To
		}
		return nil
	}})
	return snapshots, batches, reached, err
}

func (c *CatchUp) appendCommits(l *onlyLog, snapshot, batches []byte, committing []Producer) error {
	l.Follow(l.epoch)
	options := record.PlainProducer()
	options.BaseOffset, options.LeaderEpoch = l.EndOffset(), l.epoch
	builder := record.NewBuilder(options)
	flush := func() error {
		end, err := l.AppendFetched(l.epoch, builder.Build())
		builder.Reset(end)
		return err
	}
	err := c.Commits(snapshot, batches, committing, func(key, value []byte) error {
		builder.Append(l.NowMs(), key, value)
		if builder.Count() < commitsPerBatch {
			return nil
		}
		return flush()
	})
	if err != nil || builder.Count() == 0 {
		return err
	}
	return flush()
}
