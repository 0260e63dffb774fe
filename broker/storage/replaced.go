package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// A corrupt log cannot be compared with the leader's log by fetching. Instead, a file in its directory records how far
// it was committed. Once the replacement log is in sync, that file shows whether it lacks committed records.

const (
	committedFileName = ".firn_committed"
	committedFormat   = "0 %d %d %d\n" // the version, then the fields of committedEnd
)

// committedEnd records the offset up to which a log was committed. The zero value means that nothing is known to be
// committed.
type committedEnd struct {
	highWatermark int64
	// The records below epochEnd are committed, and their leader epochs are at most epoch.
	epochEnd int64
	epoch    kafka.LeaderEpoch
}

// committedOf returns the offset up to which a log's records are known to be committed. It uses l or, if l is nil, the
// saved state of the offline log.
func (m *Manager) committedOf(l *Log, offline OfflineLog) committedEnd {
	var saved savedState
	if l != nil {
		end := l.HighWatermark()
		saved = savedState{
			HighWatermark: end, FlushedOffset: end, FlushedEpoch: l.LatestEpoch(),
			LogStartOffset: l.LogStartOffset(), LocalStart: l.LocalLogStartOffset(),
		}
	} else {
		saved = m.savedStateOf(offline.TopicID, offline.TopicPartition.Partition)
	}
	start := max(saved.LogStartOffset, saved.LocalStart)
	if saved.HighWatermark <= start {
		return committedEnd{}
	}
	committed := committedEnd{highWatermark: saved.HighWatermark}
	if saved.FlushedOffset > start && saved.FlushedEpoch != kafka.NoLeaderEpoch {
		committed.epochEnd, committed.epoch = min(saved.HighWatermark, saved.FlushedOffset), saved.FlushedEpoch
	}
	return committed
}

// savedStateOf returns the saved state of a log that is not open, or the zero value if it has no valid one.
func (m *Manager) savedStateOf(id kafka.TopicID, partition int32) (saved savedState) {
	if data, err := m.env.store.Get(keysOf(id, partition).kind(checkpointKind)); err == nil {
		saved, _ = parseSavedState(data)
	}
	return saved
}

// SavedEnd returns an offset that a log which cannot be opened is known to have reached, or 0.
func (m *Manager) SavedEnd(id kafka.TopicIDPartition) int64 {
	saved := m.savedStateOf(id.ID, id.Partition)
	return max(saved.FlushedOffset, saved.HighWatermark)
}

// saveCommitted writes c to the directory of a corrupt log. A failure is only logged, because it must not keep the
// replica offline. If an interrupted replacement has saved a higher offset, that one stays.
func (m *Manager) saveCommitted(in *partitionDir, c committedEnd) {
	if saved, _ := m.readCommitted(in.file(committedFileName)); c.highWatermark <= saved.highWatermark {
		return
	}
	data := fmt.Appendf(nil, committedFormat, c.highWatermark, c.epochEnd, int32(c.epoch))
	if err := vfs.WriteFileAtomic(m.env.fs, in.file(committedFileName), data); err != nil {
		m.env.logger.Warn("failed to save the high watermark of a corrupt log", "directory", in.path(), "err", err)
	}
}

func (m *Manager) readCommitted(file string) (committedEnd, error) {
	data, err := vfs.ReadFile(m.env.fs, file)
	if err != nil {
		return committedEnd{}, err
	}
	var c committedEnd
	if _, err := fmt.Sscanf(string(data), committedFormat, &c.highWatermark, &c.epochEnd, &c.epoch); err != nil {
		return committedEnd{}, err
	}
	return c, nil
}

// LacksReplaced reports whether l lacks committed records of the corrupt log that it replaced: l ends before those
// records, or a later leader has reused their offsets. It also returns true if the file that records how far the
// corrupt log was committed exists but is unreadable.
func (m *Manager) LacksReplaced(l *Log) bool {
	m.mu.Lock()
	if len(m.damaged) == 0 {
		m.mu.Unlock()
		return false
	}
	name := asideName(l.topicPartition, l.id, damagedDirSuffix)
	dir := m.damaged[name]
	m.mu.Unlock()
	if dir == nil {
		return false
	}
	c, err := m.readCommitted(path.Join(dir.path, name, committedFileName))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return l.EndOffset() < c.highWatermark || c.epochEnd > l.LogStartOffset() && l.EpochAt(c.epochEnd-1) > c.epoch
}
