package storage

import "github.com/firnlog/firn/internal/vfs"

// The journal must not keep records that have been removed from the logs, so a turn overwrites the frames that it has
// invalidated with zeros. It does not truncate the file, because producers would then wait while the file grows again.
//
// A busy journal would write everything twice, although the next lap soon overwrites the same bytes. Its turns wipe
// only what earlier, longer laps have left beyond the last one. The first turn that is not busy wipes both files. So
// invalidated bytes outlast at most two further turns.

// isBusy reports whether the current lap has filled at least half of its file.
func (j *journal) isBusy() bool {
	j.writing <- struct{}{}
	defer func() { <-j.writing }()
	return j.active.end >= j.limit/2
}

// wipeSpare zeroes the spare file from a position on. It needs turning, and the file's frames must be durably invalid,
// or a replay would report the zeros as damage.
func (j *journal) wipeSpare(from int64) {
	if j.spare.wiped > from {
		_ = j.failUnlessTemporary(j.spare.wipe(from)) // either the directory is offline, or a later turn tries again
	}
}

// wipe writes one piece at a time to the disk, so that the syncs of producers wait behind no more than that.
func (f *journalFile) wipe(from int64) error {
	size, err := f.file.Size()
	if err != nil {
		return err
	}
	end, zeros := min(f.wiped, size), make([]byte, journalWriteBehind)
	for position := from; position < end; position += journalWriteBehind {
		length := min(journalWriteBehind, end-position)
		if _, err := f.file.WriteAt(zeros[:length], position); err != nil {
			return err
		}
		if err := vfs.WriteBack(f.file, position, length); err != nil {
			return err
		}
	}
	if err := f.file.SyncData(); err != nil {
		return err
	}
	f.wiped = from
	return nil
}
