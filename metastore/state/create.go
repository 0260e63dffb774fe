package state

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// newSuffix is the suffix of the temporary directory in which a database is created.
const newSuffix = ".new"

// Create creates an empty database unless it exists. Open does that too, but Create lets a caller create several in
// parallel, since most of the time is spent waiting for the disk.
func Create(options Options) error {
	if err := createMissing(options); err != nil {
		return fmt.Errorf("create the database in %s: %w", options.Dir, err)
	}
	return nil
}

func createMissing(options Options) error {
	found, err := exists(options)
	if err != nil || found {
		return err
	}
	return create(options)
}

// create creates an empty database. Pebble upgrades a new database through each format version, with a file and several
// syncs per step, which would dominate the first startup. So unless the directory already exists, the database is built
// in memory, copied to a temporary directory, and renamed. The next attempt removes the leftovers of a crash.
//
// Opening and closing it here also keeps data out of the first write-ahead log, whose old format cannot distinguish
// corruption from a torn tail (see wal.go).
func create(options Options) error {
	fsys, dir := options.FS, options.Dir
	if _, err := fsys.Stat(dir); err == nil {
		return openAndClose(options) // the directory already exists
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	aside := dir + newSuffix
	if err := fsys.RemoveAll(aside); err != nil {
		return err
	}
	parent := fsys.PathDir(dir)
	if err := mkdirAllDurable(fsys, parent); err != nil {
		return err
	}
	draft := options
	draft.FS, draft.Dir = vfs.NewMem(), "draft"
	if err := openAndClose(draft); err != nil {
		return err
	}
	if _, err := vfs.Clone(draft.FS, fsys, draft.Dir, aside, vfs.CloneSync, vfs.CloneSkip(isMadeByOpen)); err != nil {
		return fmt.Errorf("write it to %s: %w", aside, err)
	}
	if err := fsys.Rename(aside, dir); err != nil {
		return err
	}
	return syncDir(fsys, parent)
}

// isMadeByOpen reports whether Pebble recreates a file whenever it opens a database, so that create need not copy it.
// Each copy would cost a sync, and an empty write-ahead log would also cause a flush and a new manifest.
func isMadeByOpen(file string) bool {
	name := path.Base(file)
	return name == "LOCK" || strings.HasPrefix(name, "OPTIONS-") || strings.HasSuffix(name, ".log")
}

func openAndClose(options Options) error {
	db, err := openPebble(options)
	if err != nil {
		return err
	}
	return db.Close()
}

// mkdirAllDurable creates a directory and its missing parents, and makes the entries of the new ones durable.
func mkdirAllDurable(fsys vfs.FS, dir string) error {
	var changed []string
	for at := dir; ; at = fsys.PathDir(at) {
		if _, err := fsys.Stat(at); err == nil || at == fsys.PathDir(at) {
			break
		}
		changed = append(changed, fsys.PathDir(at))
	}
	if err := fsys.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	for _, dirName := range changed {
		if err := syncDir(fsys, dirName); err != nil {
			return err
		}
	}
	return nil
}

func syncDir(fsys vfs.FS, dir string) error {
	if dir == "" {
		dir = "."
	}
	dirName, err := fsys.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(dirName.Sync(), dirName.Close())
}
