package pack

import (
	"fmt"
	"path"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/segment"
)

// scratch is the temporary file for the compressed chunks of one object. The first write creates it.
type scratch struct {
	options *Options
	name    string
	file    vfs.File
}

// WriteAt implements segment.Scratch.
func (s *scratch) WriteAt(p []byte, position int64) (int, error) {
	space, err := s.options.FS.Space(s.options.Dir)
	if err == nil && space.FreeBytes < s.options.LeaveBytes+int64(len(p)) {
		return 0, fmt.Errorf("the disk of %s has only %d bytes free", s.options.Dir, space.FreeBytes)
	}
	if s.file == nil {
		file, err := s.options.FS.Create(s.name)
		if err != nil {
			return 0, err
		}
		s.file = file
	}
	return s.file.WriteAt(p, position)
}

// ReadAt implements segment.Scratch.
func (s *scratch) ReadAt(p []byte, position int64) (int, error) { return s.file.ReadAt(p, position) }

func (s *scratch) remove() {
	if s.file == nil {
		return
	}
	_ = s.file.Close() // ignore the error: the content is no longer needed
	if err := s.options.FS.Remove(s.name); err != nil {
		s.options.Logger.Warn("failed to remove temporary file; retrying at the next start", "file", s.name, "err", err)
	}
}

// Scratch returns a temporary file for other background work, and the function that removes it. Like the packer's own,
// it is created by its first write, leaves the disk's reserve free, and is awaited by erasures.
func (p *Packer) Scratch() (file segment.Scratch, remove func()) {
	s := &scratch{options: &p.options, name: path.Join(p.options.Dir, kafka.NewUUID().Hex()+".scratch")}
	return s, s.remove
}
