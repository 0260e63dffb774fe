package base

import (
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/config"
)

// LockName is the file in a directory that a process holds a lock on while it uses the directory.
const LockName = ".lock"

// LockMetadata locks a metadata directory. Its error says what to do.
func LockMetadata(fsys vfs.FS, dir string) (io.Closer, error) {
	lock, err := fsys.Lock(path.Join(dir, LockName))
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return nil, fmt.Errorf("%s is in use, probably by another firn process: stop it, or use another --data-dir: %w",
			dir, err)
	case err != nil:
		return nil, fmt.Errorf("%s cannot be locked: check its disk, and that this user may write to it: %w", dir, err)
	}
	return lock, nil
}

// WithAdvice adds the operator's next step to err if its cause is corrupt metadata.
func WithAdvice(cfg *config.Config, err error) error {
	switch {
	case !state.IsCorrupt(err):
		return err
	case cfg.Alone():
		return fmt.Errorf("the metadata in %s is corrupt: move that directory and the log directories away, keep them, "+
			"and run `firn restore`, or see \"The metadata is corrupt\" in docs/guides/troubleshooting.md: %w",
			cfg.MetadataDir, err)
	}
	return fmt.Errorf("the metadata in %s is corrupt: if a majority of the voters runs without this node, move that "+
		"directory away, keep the log directories, and start the node; otherwise see \"The metadata is corrupt\" in "+
		"docs/guides/troubleshooting.md: %w", cfg.MetadataDir, err)
}
