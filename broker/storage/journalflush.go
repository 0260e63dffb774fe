package storage

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// A journal entry does not name a partition, but a generation: a random id in the name of an empty file in the
// partition directory. An entry is replayed only into a directory that has this file. Within a generation, the log
// changes only by appends to one segment, so a replay writes nothing but the bytes that were there.
//
// Any other change first syncs the segments, and then ends the generation. A truncation does so before it begins. After
// a roll the next flush does, and only then can the segment be rewritten or deleted. The file stays with a directory
// that is renamed, and neither a new log nor the copy of a move has it.

// maxSmallFlush is the most that a flush copies to the journal. Above it, a second write costs more than a sync.
const maxSmallFlush = 64 << 10

// journalWriteBehind is the size of the pieces in which a segment that relies on the journal is passed to the disk. A
// turn would otherwise write up to maxJournalFile at once, and the syncs of producers would wait behind that.
const journalWriteBehind = 256 << 10

// smallFlush is a flush that needs only the bytes [from, to) of the active segment to be durable.
type smallFlush struct {
	at         *residence
	segment    *segment
	generation kafka.UUID
	from, to   int64
	endOffset  int64
}

// planSmallFlush returns the next flush, and whether the journal can serve it. l.mu must be held.
func (l *Log) planSmallFlush() (smallFlush, bool) {
	if l.generation.IsZero() || l.closed || l.closing || l.partitionDirUnsynced || l.epochsDue() ||
		len(l.pendingStates) > 0 || l.unflushedFrom < len(l.segments)-1 || l.Err() != nil {
		return smallFlush{}, false
	}
	s := l.active()
	flush := smallFlush{
		at: l.at.Load(), segment: s, generation: l.generation, from: s.flushedSize, to: s.state.Size,
		endOffset: l.endOffset.Load(),
	}
	return flush, flush.to-flush.from <= maxSmallFlush
}

// flushInRound flushes the log with the others of the journal's next round, and reports whether that was enough.
func (l *Log) flushInRound() bool {
	l.mu.Lock()
	flush, small := l.planSmallFlush()
	l.mu.Unlock()
	if !small || l.flushedOffset.Load() >= flush.endOffset {
		return false
	}
	flush.at.dir.committer.awaitRound(flush.at)
	flushed := l.flushedOffset.Load()
	if flushed < flush.endOffset {
		return false
	}
	l.reportFlushed(flushed) // if a worker has flushed instead, it may not have reported that yet
	return true
}

// flushAll is one round: it flushes the logs that the journal can serve, and passes the others to the workers.
func (j *journal) flushAll(logs []*residence) {
	var flushes []smallFlush
	size := int64(frameHeaderSize)
	for _, r := range logs {
		flush, small := r.beginSmallFlush(len(flushes))
		switch {
		case !small:
			j.dir.committer.passOn(r)
		case flush.from == flush.to:
			<-r.log.flushing
			j.dir.committer.done(r)
		default:
			flushes, size = append(flushes, flush), size+entryHeaderSize+flush.to-flush.from
		}
		if size+entryHeaderSize+maxSmallFlush > maxFrameSize {
			j.flush(flushes)
			flushes, size = flushes[:0], frameHeaderSize
		}
	}
	if len(flushes) > 0 {
		j.flush(flushes)
	}
}

// beginSmallFlush takes Log.flushing, if it is free and the journal can serve the log's flush. Segments that rely on a
// journal stay open, so their number, with the begun ones, is limited like that of other open files.
func (r *residence) beginSmallFlush(begun int) (smallFlush, bool) {
	l := r.log
	select {
	case l.flushing <- struct{}{}:
	default:
		return smallFlush{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	flush, small := l.planSmallFlush()
	if !small || flush.at != r ||
		flush.segment.journaled == nil && int(l.env.journaled.Load())+begun >= l.env.files.capacity {
		<-l.flushing
		return smallFlush{}, false
	}
	l.flushScheduled, l.unflushedMessages, l.unflushedBytes = false, 0, 0
	return flush, true
}

// flush completes flushes that beginSmallFlush has begun.
func (j *journal) flush(flushes []smallFlush) {
	err := j.commit(flushes)
	for _, flush := range flushes {
		l := flush.at.log
		if err != nil {
			<-l.flushing
			j.dir.committer.passOn(flush.at)
			continue
		}
		l.publishFlush(flush.endOffset, flushSegment{segment: flush.segment, size: flush.to})
		from, to := flush.from-flush.from%journalWriteBehind, flush.to-flush.to%journalWriteBehind
		vfs.WriteBehind(flush.segment.journaled, from, to-from)
		<-l.flushing
		j.dir.committer.done(flush.at)
	}
}

// relyOn notes that the segment has entries in a journal file. It keeps the segment open until it is synced, even if
// its log is closed or moved meanwhile. It needs Log.flushing and journal.writing.
func (s *segment) relyOn(f *journalFile) error {
	if s.journaled == nil {
		file, found, err := s.env.files.tryAcquire(&s.data)
		if !found {
			return cmp.Or(err, errSegmentRemoved)
		}
		s.journaled = file
		s.env.journaled.Add(1)
	}
	if s.lap != f.lap {
		s.lap, f.segments = f.lap, append(f.segments, s)
	}
	return nil
}

// syncJournaled syncs the segment if it relies on the journal of dir. It needs Log.flushing.
func (s *segment) syncJournaled(dir *directory) error {
	if err := dir.err(); err != nil || s.journaled == nil {
		return err
	}
	begun := time.Now()
	if err := s.journaled.SyncData(); err != nil {
		return dir.fail(fmt.Errorf("flush %s: %w", s.log.topicPartition, err))
	}
	s.env.metrics.flushSeconds.Observe(time.Since(begun).Seconds())
	s.releaseJournaled()
	return nil
}

// releaseJournaled undoes relyOn. It needs Log.flushing.
func (s *segment) releaseJournaled() {
	if s.journaled != nil {
		s.journaled = nil
		s.env.journaled.Add(-1)
		s.Release()
	}
}

// syncJournaled syncs the log's segment that relies on the journal, if any. It needs Log.flushing.
func (l *Log) syncJournaled() error {
	for _, s := range l.currentSegments() {
		if err := s.syncJournaled(l.dir()); err != nil {
			return err
		}
	}
	return nil
}

// endGeneration makes the log's journal entries obsolete before a truncation. It needs Log.flushing.
func (l *Log) endGeneration() error {
	if l.generation.IsZero() {
		return nil
	}
	if err := l.syncJournaled(); err != nil {
		return err
	}
	if breakage.JournalOutlivesTruncation {
		l.setGeneration(kafka.UUID{})
		return nil
	}
	l.mu.Lock()
	l.partitionDirUnsynced = true // if this fails, the generation's file may be gone
	l.mu.Unlock()
	err := l.removeGenerations()
	if err == nil {
		err = l.env.fs.SyncDir(l.partitionDir().path())
	}
	if vfs.Full(err) {
		return storageError(fmt.Sprintf("truncate %s", l.topicPartition), err)
	} else if err != nil {
		return l.failSync(err)
	}
	l.setGeneration(kafka.UUID{})
	return nil
}

// nextGeneration replaces the generation's file, once the segments are synced. The caller must hold Log.flushing, sync
// the partition directory, and then call setGeneration. The result is zero if the log cannot use the journal.
func (w *flushWork) nextGeneration(l *Log) (kafka.UUID, error) {
	started := l.dir().journal.started.Load()
	if l.generation.IsZero() && !started {
		return kafka.UUID{}, nil
	}
	if breakage.JournalOutlivesTruncation && l.generation.IsZero() && len(w.states) == 0 {
		if names, _ := l.env.fs.List(l.partitionDir().path()); !generationIn(names).IsZero() {
			return kafka.UUID{}, nil
		}
	}
	if err := l.removeGenerations(); err != nil || !started {
		return kafka.UUID{}, err
	}
	generation := kafka.NewUUID()
	file, err := l.env.fs.Create(l.partitionDir().file(generationPrefix + generation.Hex()))
	if vfs.Full(err) {
		return kafka.UUID{}, nil
	} else if err != nil {
		return kafka.UUID{}, err
	}
	return generation, file.Close()
}

func (l *Log) setGeneration(generation kafka.UUID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.generation = generation
}

func (l *Log) removeGenerations() error {
	names, err := l.env.fs.List(l.partitionDir().path())
	for _, name := range names {
		if err == nil && strings.HasPrefix(name, generationPrefix) {
			err = l.removeFile(l.partitionDir().file(name))
		}
	}
	return err
}

// generationIn returns the generation that the files of a partition directory name, or zero.
func generationIn(names []string) kafka.UUID {
	for _, name := range names {
		if digits, found := strings.CutPrefix(name, generationPrefix); found {
			if id, err := hex.DecodeString(digits); err == nil && len(id) == len(kafka.UUID{}) {
				return kafka.UUID(id)
			}
		}
	}
	return kafka.UUID{}
}
