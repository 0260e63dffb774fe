package replay

import (
	"cmp"
	"fmt"
	"os"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/spill"
)

const (
	// maxScratchBytes leaves a margin below 1 GiB, because an empty lane is refilled even if there is no room.
	maxScratchBytes = 960 << 20
	// Each partition gets at most maxLaneBytes of scratch space. Below minLaneBytes, a merge would download the same
	// chunk of a remote segment dozens of times.
	minLaneBytes, maxLaneBytes = 128 << 10, 8 << 20
)

// scratch is the disk space in which a merge buffers records.
type scratch struct {
	fs    vfs.FS
	dir   string
	bytes int64
}

// findScratch returns the space for a merge, or nil if the replay does not merge.
func (j *job) findScratch() (*scratch, error) {
	required, partitions := j.inOrder || j.paced(), len(j.plan.pending())
	if !j.merges() || partitions == 0 || partitions == 1 && !required {
		return nil, nil
	}
	found, warning, err := scratchIn(vfs.OS(), cmp.Or(j.scratchDir, os.TempDir()), partitions)
	switch {
	case err != nil && required:
		return nil, fmt.Errorf(needsScratch, err)
	case err != nil:
		j.note("the records are not ordered by time, so a job with windows may drop many as late: " + err.Error())
	case warning != "":
		j.note(warning)
	}
	return found, nil
}

const needsScratch = "ordering records by time needs scratch space: %w"

// checkScratchDir fails if the replay requires scratch space, and cannot have any. Unlike findScratch, it needs no
// plan.
func (j *job) checkScratchDir() error {
	if !j.inOrder && !j.paced() {
		return nil
	}
	if _, _, err := scratchIn(vfs.OS(), cmp.Or(j.scratchDir, os.TempDir()), 1); err != nil {
		return fmt.Errorf(needsScratch, err)
	}
	return nil
}

// scratchIn returns the space for merging a number of partitions. It uses at most half of what is free in dir, and
// returns a warning if that is less than it wants.
func scratchIn(fs vfs.FS, dir string, partitions int) (_ *scratch, warning string, err error) {
	s := &scratch{fs: fs, dir: dir}
	pool, err := s.open()
	if err != nil {
		return nil, "", err
	}
	pool.Close()
	space, err := fs.Space(dir)
	if err != nil {
		return nil, "", err
	}
	wanted := min(int64(partitions)*maxLaneBytes, maxScratchBytes)
	needed := min(int64(partitions)*minLaneBytes, maxScratchBytes)
	if s.bytes = min(wanted, space.FreeBytes/2); s.bytes == wanted {
		return s, "", nil
	}
	has := fmt.Sprintf("%s has only %s free", dir, human.Bytes(space.FreeBytes))
	remedy := "--scratch chooses another directory"
	if s.bytes < needed {
		return nil, "", fmt.Errorf("%s, and merging %s needs %s: %s", has, human.Count(partitions, "partition"),
			human.Bytes(2*needed), remedy)
	}
	return s, fmt.Sprintf("%s, so the merge may download records several times: %s", has, remedy), nil
}

func (s *scratch) open() (*spill.Pool, error) { return spill.NewPool(spill.File{FS: s.fs, Dir: s.dir}) }

// refillBytes sizes a refill by the room that is left, so that the lanes settle at sizes that fit. Those exceed a
// lane's share of the space, because lanes are half empty on average. An empty lane gets a little even without room.
func (s *scratch) refillBytes(room, lanes int64) int64 {
	return max(min(16*room/lanes, room/2, maxLaneBytes), s.bytes/lanes/16)
}

// firstRefillBytes spreads the sizes of the first refills evenly, so that the lanes are not all full at the same time.
func (s *scratch) firstRefillBytes(position, lanes int64) int64 {
	largest := min(s.bytes/lanes*8/5, maxLaneBytes)
	return max(largest*(lanes-position)/lanes, largest/16)
}
