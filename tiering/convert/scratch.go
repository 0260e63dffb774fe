package convert

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/upload"
)

// scratch is a temporary log that collects a partition's batches from backup objects, for upload as remote segments.
type scratch struct {
	restore.Conversion
	name      kafka.TopicPartition
	partition *restore.Partition
	epoch     kafka.LeaderEpoch // the leader epoch for new transaction markers and uploads
	log       *storage.Log
	config    storage.Config
	reached   int64 // end offset of the last backup.Part appended
	diverges  bool
}

// newScratch returns a scratch whose log is not set yet, and the parameters for creating that log.
func newScratch(c restore.Conversion, layers settings.BrokerLayers) (*scratch, storage.NewLog) {
	id := c.Entry.Partition
	cfg, _ := settings.ResolveReadable(c.Topic.Configs, layers.Lookup) // the plan has already validated the settings
	s := &scratch{
		Conversion: c, name: kafka.TopicPartition{Topic: c.Topic.Name, Partition: id.Partition},
		partition: &c.Topic.Partitions[id.Partition], reached: c.From,
		config: storage.Config{
			SegmentBytes: cfg.SegmentBytes, SegmentMs: math.MaxInt64, SegmentIndexBytes: cfg.SegmentIndexBytes,
			IndexIntervalBytes: cfg.IndexIntervalBytes,
		},
	}
	s.epoch = s.partition.LeaderEpoch // a restore plan has already raised the epoch by a safety margin
	restored := &storage.RestoredLog{Remote: storage.RemoteRange{StartOffset: c.From, EndOffset: c.From}}
	if s.continues() {
		restored.Remote.StartOffset = s.partition.Start
		restored.Epochs, restored.Producers = s.partition.Epochs, s.partition.Producers
	}
	return s, storage.NewLog{TopicPartition: s.name, TopicID: id.ID, Config: s.config, Restored: restored}
}

// continues reports whether the scratch log starts exactly where the partition's existing remote segments end.
func (s *scratch) continues() bool { return s.From == s.RemoteEnd && s.partition.Segments > 0 }

// append appends the batches of a backup.Part from s.From on. It ignores all further parts after a gap, or after a
// batch that contradicts the remote segments.
func (s *scratch) append(part backup.Part, data []byte) error {
	if s.diverges || part.From > s.reached {
		return nil
	}
	for len(data) > 0 && s.reached == s.From {
		batch, rest, err := record.Next(data)
		if err != nil {
			return fmt.Errorf("%s at offset %d: %w", s.name, part.From, err)
		}
		if s.diverges = s.divergesAt(batch); s.diverges {
			return nil
		}
		if batch.NextOffset() > s.From {
			break
		}
		data = rest
	}
	if err := s.appendBatches(part, data); err != nil {
		return fmt.Errorf("append to the scratch log: %w", err)
	}
	s.log.SetHighWatermark(s.log.EndOffset())
	s.reached = max(s.reached, part.To)
	return nil
}

// appendBatches appends batches to the scratch log. With StableOnly, it rolls the log at the last stable offset, where
// the upload ends. Later batches are still appended, because their markers decide earlier transactions.
func (s *scratch) appendBatches(part backup.Part, data []byte) error {
	if stable := s.Entry.Stable; s.StableOnly && part.From <= stable && stable < part.To {
		later := data
		for batch, rest, err := record.Next(later); err == nil && batch.BaseOffset() < stable; {
			later = rest
			batch, rest, err = record.Next(later)
		}
		if _, err := s.log.AppendFetched(s.epoch, data[:len(data)-len(later)]); err != nil {
			return err
		}
		if err := s.log.Roll(); err != nil {
			return err
		}
		data = later
	}
	_, err := s.log.AppendFetched(s.epoch, data)
	return err
}

// divergesAt reports whether a backed-up batch at the remote end contradicts the remote segments. That happens if
// either side has records that an unclean election replaced.
func (s *scratch) divergesAt(batch record.Batch) bool {
	last := s.partition.EndEpoch
	switch {
	case !s.continues() || batch.NextOffset() < s.From:
		return false
	case batch.NextOffset() == s.From:
		return last != kafka.NoLeaderEpoch && batch.LeaderEpoch() != last
	}
	return batch.BaseOffset() < s.From || batch.LeaderEpoch() < s.log.LatestEpoch()
}

// finish records the result of the conversion in the restore point's entry, and reports whether batches were missing.
func (s *scratch) finish() (lacksPart bool) {
	e := s.Entry
	switch {
	case s.diverges:
		e.Problem, e.At = "its remote segments and its backup objects have different records", 0
	case s.reached < e.End:
		e.Problem, e.At = fmt.Sprintf("the backup of the offsets [%d, %d) is missing or corrupt", s.reached, e.End), 0
		return true
	default:
		e.End = s.log.EndOffset() // compaction may have removed the last batches
	}
	return false
}

func (s *scratch) upload(ctx context.Context, send uploadFunc) error {
	if s.log.EndOffset() <= s.From {
		return nil
	}
	tier := image.TierState{Start: s.From, End: s.From}
	if s.continues() {
		tier.Start, tier.Segments = s.partition.Start, s.partition.Segments
	} else if err := s.log.MoveLogStart(s.From); err != nil { // s.From may lie inside the first batch
		return err
	}
	// Prevent a roll, so that the transaction markers are uploaded together with the last records.
	s.config.SegmentBytes, s.config.SegmentIndexBytes = math.MaxInt32, math.MaxInt32
	s.log.SetConfig(s.config)
	id := kafka.NewUUID()
	return send(ctx, upload.Scratch{
		Partition: upload.Partition{ID: s.Entry.Partition, Name: s.name, Epoch: s.epoch}, Log: s.log, Tier: tier,
		CompactedEnd: s.partition.CompactedEnd, StableOnly: s.StableOnly, Stable: s.Entry.Stable,
	}, rand.New(rand.NewPCG(binary.BigEndian.Uint64(id[:]), 0)))
}
