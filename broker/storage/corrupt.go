package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// Damaged is a segment that is corrupt or missing.
type Damaged struct {
	Partition             kafka.TopicPartition
	BaseOffset, EndOffset int64
	Active                bool
	Err                   error
}

// Damage returns why the log needs a repair: it is offline, or a segment is corrupt or missing. It returns nil if the
// log is healthy, and also if its whole log directory has failed.
func (l *Log) Damage() error { return l.DamageAbove(math.MinInt64) }

// DamageAbove is like Damage, but ignores sealed segments that end at or below offset.
func (l *Log) DamageAbove(offset int64) error {
	if l.dir().err() != nil {
		return nil
	}
	if err := l.Err(); err != nil {
		return err
	}
	for _, s := range l.DamagedSegments() {
		if s.Active || s.EndOffset > offset {
			return s.Err
		}
	}
	return nil
}

// DamagedSegments returns the segments that are known to be corrupt or missing, oldest first.
func (l *Log) DamagedSegments() (damaged []Damaged) {
	if !l.suspect.Load() {
		return nil
	}
	segments := l.currentSegments()
	for i, s := range segments {
		one := Damaged{Partition: l.topicPartition, BaseOffset: s.baseOffset, EndOffset: l.EndOffset(), Active: true}
		if i+1 < len(segments) {
			one.EndOffset, one.Active = segments[i+1].baseOffset, false
		}
		if one.Err = s.fault(); one.Err != nil {
			damaged = append(damaged, one)
		}
	}
	return damaged
}

func (s *segment) fault() error {
	if damage := s.damage.Load(); damage != nil {
		return damage
	}
	if !s.missing.Load() {
		return nil
	}
	if _, err := s.env.fs.Stat(s.path(logSuffix)); errors.Is(err, fs.ErrNotExist) {
		return storageError(fmt.Sprintf("read %s", s.log.topicPartition), err)
	}
	s.missing.Store(false)
	return nil
}

// FailedReads returns the number of reads that have failed on damaged segments, not counting the scrubber's reads.
func (l *Log) FailedReads() int64 { return l.failedReads.Load() }

// HasRoomForCopy reports whether the disk has enough free space to keep the log's files while the log is replicated
// again.
func (l *Log) HasRoomForCopy() bool { return l.dir().roomForCopy(l) == nil }

// DamagedLogs returns the online logs that have damaged segments, and a channel that is signaled when another log may
// have become damaged. Only one goroutine may receive from the channel.
func (m *Manager) DamagedLogs() (logs []*Log, more <-chan struct{}) {
	return slices.DeleteFunc(m.Logs(), func(l *Log) bool {
		return l.Err() != nil || l.DamagedSegments() == nil
	}), m.env.damaged
}

// DropCorrupt repairs the log by deleting the local segments below end, including the corrupt ones. The caller must
// have verified their copies in the bucket.
func (l *Log) DropCorrupt(end int64) error {
	removed, err := l.MoveLocalStart(end, "corrupt segment")
	if removed > 0 {
		l.env.metrics.repairs.WithLabelValues("dropped").Inc()
	}
	return err
}

func (l *Log) currentSegments() []*segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.segments)
}

// has reports whether a segment is still part of the log. A removed segment's file may have been truncated.
func (l *Log) has(s *segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.segmentIndex(s.baseOffset)
	return !l.closed && at >= 0 && l.segments[at] == s
}

// readError records any damage that a failed read of s has revealed, and returns the error to report to the reader.
func (l *Log) readError(s *segment, err error) error {
	var rebuild *rebuildError
	switch {
	case !l.has(s):
	case isBadIndex(err):
		s.dropMaps(s.maps.Load()) // the caller's retry rebuilds the indexes
	case l.noteDamage(s, err):
		l.failedReads.Add(1)
	case errors.As(err, &rebuild):
		err = l.dir().failIfDiskError(err)
	}
	return storageError(fmt.Sprintf("read %s", l.topicPartition), err)
}

// noteDamage reports whether err means that a segment is corrupt or missing and, if so, marks the segment. A damaged
// segment is neither uploaded nor compacted as it is, and every read of a corrupt one is verified.
func (l *Log) noteDamage(s *segment, err error) bool {
	corrupt, isCorrupt := errors.AsType[*CorruptError](err)
	if !isCorrupt && errors.Is(err, syscall.EIO) && s.staysUnreadable() {
		corrupt, isCorrupt = &CorruptError{File: s.path(logSuffix), Err: err}, true
	}
	switch {
	case !isCorrupt && !errors.Is(err, fs.ErrNotExist):
		return false
	case isCorrupt && s.damage.CompareAndSwap(nil, corrupt):
		l.env.logger.Error("found corrupt segment; its corrupt batches are not served",
			"partition", l.topicPartition.String(), "err", err)
		if saved := s.checked.Load(); saved != nil {
			s.setCheckState(*saved)
		}
	case !isCorrupt && s.missing.CompareAndSwap(false, true):
		l.env.logger.Error("segment file is missing", "partition", l.topicPartition.String(), "err", err)
	default:
		return true
	}
	l.env.metrics.corruptSegments.Inc()
	l.reportDamage()
	return true
}

// unreadableAfter is how long I/O errors must persist before a segment counts as corrupt.
const unreadableAfter = 10 * time.Second

// staysUnreadable records an I/O error on the segment. It reports whether the first such error since the last
// successful scrub is at least unreadableAfter old.
func (s *segment) staysUnreadable() bool {
	now := int64(s.env.uptime()) + 1
	s.unreadableSince.CompareAndSwap(0, now)
	return now-s.unreadableSince.Load() >= int64(unreadableAfter)
}

func (l *Log) reportDamage() {
	l.suspect.Store(true)
	retry.Wake(l.env.damaged)
	if l.env.events.LogDamaged != nil {
		l.env.events.LogDamaged(l.topicPartition)
	}
}
