package export

import (
	"fmt"
	"path"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// spool is a scratch file. It is made at the first write and has no name, so that it goes with the process.
type spool struct {
	fs     vfs.FS
	folder string
	file   vfs.File
	size   int64 // set to 0 to begin anew
}

// Write appends.
func (s *spool) Write(data []byte) (n int, err error) {
	if s.file == nil {
		err = s.create()
	}
	if err == nil {
		n, err = s.file.WriteAt(data, s.size)
	}
	if s.size += int64(n); err != nil {
		return n, fmt.Errorf("write a scratch file: %w; choose another directory with --scratch", err)
	}
	return n, nil
}

func (s *spool) create() error {
	name := path.Join(s.folder, ".firn-export-"+kafka.NewUUID().Hex())
	file, err := s.fs.Create(name)
	if err != nil {
		return err
	}
	s.file = file
	return s.fs.Remove(name)
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // nothing in it is needed any more
	}
}
