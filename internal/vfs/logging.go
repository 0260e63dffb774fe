package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"sync/atomic"
)

// NewLogging returns a file system that calls log after each operation with a line such as "write a.log [0, 61)" or
// "open a.log: file does not exist". OSFile returns nil for its files, so that mmap and sendfile cannot bypass the
// logging.
func NewLogging(fsys FS, log func(line string)) FS {
	var count atomic.Int64
	return &hookedFS{inner: fsys, around: func(op Op, perform func(limit int64) error) error {
		op.Number = count.Add(1)
		err := perform(math.MaxInt64)
		if err != nil {
			log(fmt.Sprintf("%v: %v", op, cause(err)))
		} else {
			log(op.String())
		}
		return err
	}}
}

// cause strips the operation and path from an error, because the log line already has them.
func cause(err error) error {
	var path *fs.PathError
	var link *os.LinkError
	switch {
	case errors.As(err, &path):
		return path.Err
	case errors.As(err, &link):
		return link.Err
	}
	return err
}
