package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

const (
	// maxJournalFile limits each of a journal's two files, and so the time that its replay takes.
	maxJournalFile = 64 << 20
	// journalShare limits each file to that part of a small disk, because eviction cannot free the journal's space.
	journalShare = 256
	// journalInterval is how often the segments that rely on the journal are synced, unless a file fills up earlier.
	journalInterval = time.Minute
	// maxJournalPadding limits the zeros by which a growing file is extended. A sync within them changes no metadata.
	maxJournalPadding = 1 << 20
	// turnWorkers limits the concurrent syncs of a turn, so that the syncs that producers wait for find a short queue.
	turnWorkers = 4
	// journalStartDelay is how often a journal that is not in use yet tries to start.
	journalStartDelay = time.Second
)

// journal makes the small flushes of a log directory durable with one sync, by holding a copy of their bytes until the
// segments are synced. It appends to one of two files. A turn switches to the other one, syncs the segments that rely
// on the first, and empties it. Nothing waits for room: a log that the journal cannot serve syncs its segment.
//
// journalflush.go has the side of the logs, journalreplay.go the recovery, and journalwipe.go the removal of old bytes.
type journal struct {
	dir     *directory
	started atomic.Bool   // the files are open
	filling chan struct{} // signals that the active file is nearly full, or that descriptors have run out

	// turning is a semaphore held during a turn, and guards spare. It is taken before Log.flushing.
	turning chan struct{}
	spare   *journalFile
	// writing is a semaphore held while a frame is written and synced, and guards the fields below. It is taken after
	// Log.flushing.
	writing chan struct{}
	active  *journalFile
	frame   []byte
	limit   int64 // a file of this size takes no more frames
}

type journalFile struct {
	journalHeader
	file     vfs.File
	end      int64 // the position after the last frame
	size     int64
	wiped    int64      // from this position on, the file has only zeros
	used     bool       // a write was attempted in this lap
	segments []*segment // those with entries in this lap
}

func newJournal(dir *directory) *journal {
	j := &journal{
		dir: dir, limit: maxJournalFile,
		filling: make(chan struct{}, 1), turning: make(chan struct{}, 1), writing: make(chan struct{}, 1),
	}
	dir.env.journals = append(dir.env.journals, j)
	return j
}

// run starts the journal, if ManagerOptions.Journal is set, and then serves flushes until ctx is done.
func (j *journal) run(ctx context.Context) error {
	if !j.dir.env.hasJournal {
		<-ctx.Done()
		return nil
	}
	for j.start() != nil {
		if retry.Sleep(ctx, journalStartDelay) != nil {
			return nil
		}
	}
	var rounds errgroup.Group
	rounds.Go(func() error { return j.dir.committer.runRounds(ctx, j.flushAll) })
	for {
		select {
		case <-ctx.Done():
			return rounds.Wait()
		case <-j.filling:
		case <-time.After(journalInterval):
		}
		_ = j.turn(false) // either the directory is offline, or the next turn tries again
	}
}

// start creates or opens the files. They have no entries, because Load has emptied them.
func (j *journal) start() error {
	j.turning <- struct{}{}
	defer func() { <-j.turning }()
	if err := j.dir.err(); err != nil || j.started.Load() {
		return err
	}
	names := journalPaths(j.dir.path)
	active, err := j.openEmpty(names[0], 0)
	if err != nil {
		return j.failUnlessTemporary(err)
	}
	spare, err := j.openEmpty(names[1], 1)
	if err != nil {
		return j.failUnlessTemporary(errors.Join(err, active.file.Close()))
	}
	if err := j.dir.env.fs.SyncDir(j.dir.path); err != nil {
		return j.failUnlessTemporary(errors.Join(err, active.file.Close(), spare.file.Close()))
	}
	j.active, j.spare = active, spare
	j.started.Store(true)
	return nil
}

func (j *journal) openEmpty(name string, sequence uint64) (*journalFile, error) {
	file, err := j.dir.env.fs.OpenReadWrite(name)
	if errors.Is(err, fs.ErrNotExist) {
		file, err = j.dir.env.fs.Create(name)
	}
	if err != nil {
		return nil, err
	}
	f := &journalFile{file: file}
	if err := f.beginLap(sequence, true); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return f, nil
}

// beginLap durably invalidates the file's frames. With shrink, it also removes their bytes.
func (f *journalFile) beginLap(sequence uint64, shrink bool) error {
	header := journalHeader{sequence: sequence, lap: kafka.NewUUID()}
	f.used = true // after a failure, the header on disk is unknown
	_, err := f.file.WriteAt(header.encode(), 0)
	if err == nil && shrink {
		f.size, err = journalHeaderSize, f.file.Truncate(journalHeaderSize)
	}
	if err == nil {
		err = f.file.SyncData()
	}
	if err == nil {
		f.journalHeader, f.end, f.used, f.segments = header, journalHeaderSize, false, nil
	}
	if err == nil && shrink {
		f.wiped = journalHeaderSize
	}
	return err
}

// failUnlessTemporary takes the log directory offline, unless err is nil or a lack of space or memory.
func (j *journal) failUnlessTemporary(err error) error {
	if err == nil || vfs.Full(err) || vfs.Shortage(err) {
		return err
	}
	return j.dir.fail(fmt.Errorf("write the journal: %w", err))
}

// commit durably copies the unflushed bytes of logs, which fit into one frame. The caller must hold the Log.flushing of
// each. After an error, the logs must sync their segments instead.
func (j *journal) commit(flushes []smallFlush) error {
	j.writing <- struct{}{}
	defer func() { <-j.writing }()
	if err := j.dir.err(); err != nil {
		return err
	}
	f, begun := j.active, time.Now()
	if f.end+maxFrameSize > j.limit && f.end >= j.limit/2 {
		retry.Wake(j.filling)
	}
	if f.end >= j.limit {
		return ErrNoSpace
	}
	f.used, j.frame = true, beginFrame(j.frame, f.lap)
	for _, flush := range flushes {
		var data []byte
		s := flush.segment
		j.frame, data = appendEntry(j.frame, flush.generation, s.baseOffset, flush.from, int(flush.to-flush.from))
		if err := s.relyOn(f); err != nil {
			return err
		}
		if n, err := s.journaled.ReadAt(data, flush.from); n < len(data) {
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
	}
	endFrame(j.frame)
	if err := j.writeFrame(f); err != nil {
		return err
	}
	j.dir.env.metrics.flushSeconds.Observe(time.Since(begun).Seconds())
	return nil
}

// writeFrame appends j.frame to a file, and syncs it. The file does not grow into the disk's reserve.
func (j *journal) writeFrame(f *journalFile) error {
	end := f.end + int64(len(j.frame))
	if end > f.size {
		padding := min(end/4, maxJournalPadding)
		space, err := j.dir.env.fs.Space(j.dir.path)
		if err != nil || space.FreeBytes-(end+padding-f.size) < j.dir.env.reserve {
			return cmp.Or(err, ErrNoSpace)
		}
		j.limit = min(maxJournalFile, space.TotalBytes/journalShare)
		j.frame = append(j.frame, make([]byte, padding)...)
	}
	f.wiped = max(f.wiped, end) // even a failed write may leave bytes
	_, err := f.file.WriteAt(j.frame, f.end)
	if err == nil {
		err = f.file.SyncData()
	}
	if err == nil {
		f.end, f.size = end, max(f.size, f.end+int64(len(j.frame)))
	}
	return j.failUnlessTemporary(err)
}

// turn makes the entries that the journal has now unnecessary, invalidates them, and wipes the bytes that the next
// lap is not about to overwrite. With shrink, it truncates both files instead.
func (j *journal) turn(shrink bool) error {
	j.turning <- struct{}{}
	defer func() { <-j.turning }()
	if !j.started.Load() {
		return nil
	}
	busy := j.isBusy()
	if err := j.emptySpare(shrink); err != nil {
		return err
	}
	if !busy {
		j.wipeSpare(journalHeaderSize)
	}
	j.writing <- struct{}{}
	if j.active.used || j.active.wiped > journalHeaderSize || shrink {
		j.active, j.spare = j.spare, j.active
	}
	select {
	case <-j.filling: // that signal was about the previous file
	default:
	}
	<-j.writing
	wipeFrom := int64(journalHeaderSize)
	if busy {
		wipeFrom = j.spare.end
	}
	if err := j.emptySpare(shrink); err != nil {
		return err
	}
	j.wipeSpare(wipeFrom)
	return j.dir.err()
}

// emptySpare syncs the segments that rely on the spare file, and starts its next lap. It needs turning.
func (j *journal) emptySpare(shrink bool) error {
	f := j.spare
	if !shrink && !f.used && f.sequence > j.active.sequence { // a failed write may have left bytes beyond f.size
		return j.dir.err()
	}
	var group errgroup.Group
	group.SetLimit(turnWorkers)
	for _, s := range f.segments {
		group.Go(func() error {
			s.log.flushing <- struct{}{} // only one of two concurrent syncs would learn of a failure
			defer func() { <-s.log.flushing }()
			return s.syncJournaled(j.dir)
		})
	}
	// If the directory has failed, the next start needs the entries.
	if err := cmp.Or(group.Wait(), j.dir.err()); err != nil {
		return err
	}
	return j.failUnlessTemporary(f.beginLap(j.active.sequence+1, shrink))
}

// close empties the journal if its directory is online, and closes its files. All flushes must have ended.
func (j *journal) close() error {
	if !j.started.Load() {
		return nil
	}
	var err error
	if j.dir.err() == nil {
		err = j.turn(true)
	}
	j.turning <- struct{}{}
	defer func() { <-j.turning }()
	j.started.Store(false)
	for _, f := range []*journalFile{j.active, j.spare} {
		for _, s := range f.segments {
			s.releaseJournaled()
		}
		err = errors.Join(err, f.file.Close())
	}
	return err
}

// EmptyJournals removes all records from the journals that were flushed before the call, including their bytes in
// unused parts of the files. An erasure calls it after it has deleted the segments.
func (m *Manager) EmptyJournals() error {
	for _, dir := range m.dirs {
		if err := cmp.Or(dir.journal.turn(true), dir.err()); err != nil {
			return fmt.Errorf("empty the journal of %s: %w", dir.path, err)
		}
	}
	return nil
}
