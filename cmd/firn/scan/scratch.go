package scan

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

// Scratch is the disk space in which a merge buffers records.
type Scratch struct {
	fs    vfs.FS
	dir   string
	bytes int64
}

// FindScratch returns the space for merging a number of partitions in dir, or in $TMPDIR if that is empty.
func FindScratch(dir string, partitions int) (_ *Scratch, warning string, err error) {
	return scratchIn(vfs.OS(), cmp.Or(dir, os.TempDir()), partitions)
}

// scratchIn returns the space for merging a number of partitions. It uses at most half of what is free in dir, and
// returns a warning if that is less than it wants.
func scratchIn(fs vfs.FS, dir string, partitions int) (_ *Scratch, warning string, err error) {
	s := &Scratch{fs: fs, dir: dir}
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

func (s *Scratch) open() (*spill.Pool, error) { return spill.NewPool(spill.File{FS: s.fs, Dir: s.dir}) }

// refillBytes sizes a refill by the room that is left, so that the lanes settle at sizes that fit. Those exceed a
// lane's share of the space, because lanes are half empty on average. An empty lane gets a little even without room.
func (s *Scratch) refillBytes(room, lanes int64) int64 {
	return max(min(16*room/lanes, room/2, maxLaneBytes), s.bytes/lanes/16)
}

// firstRefillBytes spreads the sizes of the first refills evenly, so that the lanes are not all full at the same time.
func (s *Scratch) firstRefillBytes(position, lanes int64) int64 {
	largest := min(s.bytes/lanes*8/5, maxLaneBytes)
	return max(largest*(lanes-position)/lanes, largest/16)
}
