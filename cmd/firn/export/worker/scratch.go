package worker

import (
	"fmt"

	"github.com/firnlog/firn/internal/vfs"
)

// spaceCheckBytes is how much is written to a scratch file between two checks of the free space.
const spaceCheckBytes = 4 << 20

// scratchFS is a file system for an export's temporary files. It fails writes once the disk has less than leave bytes
// free, to keep space for the node's logs.
type scratchFS struct {
	vfs.FS
	dir   string
	leave int64
}

// Create implements vfs.FS.
func (s scratchFS) Create(name string) (vfs.File, error) {
	file, err := s.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return scratchFile{file, s}, nil
}

type scratchFile struct {
	vfs.File
	of scratchFS
}

// WriteAt implements vfs.File.
func (f scratchFile) WriteAt(data []byte, position int64) (int, error) {
	if size := int64(len(data)); position/spaceCheckBytes != (position+size)/spaceCheckBytes {
		if space, err := f.of.Space(f.of.dir); err == nil && space.FreeBytes-size < f.of.leave {
			return 0, fmt.Errorf("the disk of %s has only %d MiB free, which the logs need: free some space", f.of.dir,
				space.FreeBytes>>20)
		}
	}
	return f.File.WriteAt(data, position)
}
