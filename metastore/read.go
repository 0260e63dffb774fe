package metastore

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// Items returns a partition's tier state and the top level of its manifest, in offset order. Both come from one
// database snapshot, which reflects every Propose that has returned on this node. The state is nil if tiering has not
// started. An unknown partition is an error, so that "not known yet" is not mistaken for "no remote segments".
func (s *Store) Items(tp kafka.TopicIDPartition) (tier *image.TierState, items []command.Item, err error) {
	tier, err = s.scanManifest(tp, func(_, value []byte) error {
		item, err := command.ParseItem(value)
		items = append(items, item)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return tier, items, nil
}

// Summaries is like Items, but returns only the items' summaries, for callers that visit many partitions. It overwrites
// buffer, and allocates nothing per item.
func (s *Store) Summaries(tp kafka.TopicIDPartition, buffer []command.Summary) (
	*image.TierState, []command.Summary, error,
) {
	buffer = buffer[:0]
	tier, err := s.scanManifest(tp, func(_, value []byte) error {
		summary, err := command.ParseSummary(value)
		buffer = append(buffer, summary)
		return err
	})
	if err != nil {
		return nil, buffer[:0], err
	}
	return tier, buffer, nil
}

// SummaryAt returns the summary of the top-level item that contains an offset. It reads no other items.
func (s *Store) SummaryAt(tp kafka.TopicIDPartition, offset int64) (summary command.Summary, found bool, err error) {
	keys := state.Range{Start: partitionKey(keyHead, tp), End: headKey(tp, offset+1)}
	_, value, err := s.options.State.Space(state.SpaceTier).LastIn(keys)
	if err == nil && value != nil {
		summary, err = command.ParseSummary(value)
	}
	if err != nil {
		return summary, false, fmt.Errorf("read the manifest of %s: %w", tp, err)
	}
	return summary, value != nil && summary.BaseOffset <= offset && offset < summary.EndOffset, nil
}

func (s *Store) scanManifest(tp kafka.TopicIDPartition, visit func(key, value []byte) error) (
	tier *image.TierState, err error,
) {
	img := s.Image()
	_, deleted := img.DeletedPartition(tp)
	if _, found := img.PartitionByID(tp); !found && !deleted {
		return nil, fmt.Errorf("partition %s: %w", tp, kafka.UnknownTopicID)
	}
	frozen := s.options.State.Snapshot()
	defer func() { err = errors.Join(err, frozen.Close()) }()
	value, err := frozen.Get(state.SpaceTier, partitionKey(keyTier, tp))
	if err == nil && value != nil {
		tier, err = parseTier(value)
	}
	if err == nil {
		err = frozen.Scan(state.SpaceTier, state.Prefix(partitionKey(keyHead, tp)), visit)
	}
	if err != nil {
		return nil, fmt.Errorf("read the manifest of %s: %w", tp, err)
	}
	return tier, nil
}

// GarbageFrom yields the objects that may be in the bucket but no longer belong to a log, ordered by topic, partition
// and upload id. It starts at first; pass the zero value to list them all. It omits the garbage of deleted topics,
// which is removed with the topic or listed again after an undo. The loop body must not block, because a database
// iterator is open.
func (s *Store) GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error] {
	return func(yield func(command.Garbage, error) bool) {
		img, keys, stopped := s.Image(), state.Prefix([]byte{keyGarbage}), false
		keys.Start = garbageKey(first)
		err := s.options.State.Space(state.SpaceTier).ScanRange(keys, func(key, value []byte) error {
			garbage, err := parseGarbage(key, value)
			if err != nil {
				return err
			}
			if _, deleted := img.Deleted(garbage.Partition.ID); deleted {
				return nil
			}
			if stopped = !yield(garbage, nil); stopped {
				return fs.SkipAll
			}
			return nil
		})
		if err != nil && !stopped {
			yield(command.Garbage{}, fmt.Errorf("list garbage: %w", err))
		}
	}
}

// Garbage returns all entries that GarbageFrom yields. It is meant for tests, because the list is unbounded.
func (s *Store) Garbage() (all []command.Garbage, _ error) {
	for garbage, err := range s.GarbageFrom(command.CollectedObject{}) {
		if err != nil {
			return nil, err
		}
		all = append(all, garbage)
	}
	return all, nil
}

// DeletedTopics lists the deleted topics that may still have objects in the bucket.
func (s *Store) DeletedTopics() ([]command.DeletedTopic, error) {
	return tierScan(s.scanTier).deletedTopics()
}

func (scan tierScan) deletedTopics() ([]command.DeletedTopic, error) {
	var all []command.DeletedTopic
	err := scan([]byte{keyDeletedTopic}, func(key, value []byte) error {
		topic, err := parseDeletedTopic(kafka.UUID(key[1:]), value)
		all = append(all, topic)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list deleted topics: %w", err)
	}
	return all, nil
}

// Uncollected returns the log index of the newest command whose garbage may still be in the bucket. Checkpoints from
// before that index may refer to those objects. Uncommitted uploads do not count, because no checkpoint refers to them.
func (s *Store) Uncollected() (newest uint64, err error) {
	for piece, err := range s.GarbageFrom(command.CollectedObject{}) {
		if err != nil {
			return 0, err
		}
		if piece.EndOffset >= 0 {
			newest = max(newest, piece.Index)
		}
	}
	for _, e := range s.Image().Erasures {
		if e.Stage == image.ErasureCollecting || e.Stage == image.ErasureFinishing { // these stages delete objects
			newest = max(newest, e.StageIndex)
		}
	}
	topics, err := s.DeletedTopics()
	for _, topic := range topics {
		newest = max(newest, topic.Index)
	}
	return newest, err
}

// Reserved lists the upload ids that are reserved for a partition, in no particular order. Each may have an uncommitted
// object in the bucket.
func (s *Store) Reserved(tp kafka.TopicIDPartition) ([]kafka.UUID, error) {
	var all []kafka.UUID
	err := s.scanTier(partitionKey(keyReservation, tp), func(key, _ []byte) error {
		_, upload := parseUpload(key)
		all = append(all, upload)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the reserved uploads of %s: %w", tp, err)
	}
	return all, nil
}

// Pins lists the pins, in no particular order. An expired pin is listed until a LapseReservations command removes it.
func (s *Store) Pins() ([]command.Pin, error) {
	var all []command.Pin
	err := s.scanTier([]byte{keyPin}, func(_, value []byte) error {
		pin, err := parsePin(value)
		all = append(all, pin)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list pins: %w", err)
	}
	return all, nil
}

// Checkpoints lists the newest durable checkpoints, at most command.KeptCheckpoints, the oldest first.
func (s *Store) Checkpoints() ([]command.CheckpointID, error) {
	return tierScan(s.scanTier).checkpoints()
}

func (scan tierScan) checkpoints() ([]command.CheckpointID, error) {
	var all []command.CheckpointID
	err := scan([]byte{keyCheckpoint}, func(key, _ []byte) error {
		all = append(all, parseCheckpoint(key))
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list checkpoints: %w", err)
	}
	return all, nil
}

func (s *Store) scanTier(prefix []byte, visit func(key, value []byte) error) error {
	return s.options.State.Space(state.SpaceTier).Scan(prefix, visit)
}
