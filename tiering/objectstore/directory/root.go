package directory

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"syscall"

	"github.com/firnlog/firn/internal/vfs"
)

// opener is the pseudo-key that ensureOpen locks, so that only one goroutine at a time tries to open the Directory.
const opener = ".open"

// reopenDirectory opens a bucket that has been opened before, and never creates its root. While the root is missing,
// every operation fails with ErrUnavailable.
func reopenDirectory(fsys vfs.FS, dir string) (*Directory, error) {
	d := newDirectory(fsys, dir)
	// Ignore the error. Put calls ensureOpen again, so the store's probe will report a full or missing volume.
	_ = d.ensureOpen(context.Background())
	return d, nil
}

// replacedName is a marker file that records that an operator has declared the objects lost. It exists until the node
// has acted on the declaration. The operator makes the declaration by creating an empty scratchDir. Normally scratchDir
// is not empty, because an opened Directory leaves its lock file there.
const replacedName = scratchDir + "/replaced"

func (d *Directory) noteReplaced() error {
	if names, err := d.fs.List(path.Join(d.dir, scratchDir)); err != nil || len(names) > 0 {
		return nil //nolint:nilerr // there is no declaration, and opening the bucket reports a failure
	}
	return vfs.WriteFileAtomic(d.fs, path.Join(d.dir, replacedName), []byte("The objects were declared lost.\n"))
}

// createScratch creates scratchDir at the path root if it is missing. It prepares the directory under another name,
// because an empty one that a failure or crash has left would declare the objects lost.
func (d *Directory) createScratch(root string) error {
	if _, err := d.fs.Stat(root); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	draft := root + ".new"
	err := vfs.MkdirAllDurable(d.fs, draft)
	if err == nil {
		var lock vfs.File
		if lock, err = d.fs.Create(path.Join(draft, "0.lock")); err == nil {
			err = errors.Join(lock.Close(), d.fs.SyncDir(draft))
		}
	}
	if err == nil {
		err = d.fs.Rename(draft, root)
	}
	if err != nil {
		if _, missing := d.fs.Stat(root); missing != nil {
			return err
		}
		_ = d.fs.RemoveAll(draft) // another process was faster, and a leftover is harmless
	}
	return d.fs.SyncDir(d.dir)
}

// checkRoot returns an error if the root directory is missing, or if it is empty and the bucket is writable. An empty
// root may be the mount point of an unmounted volume, and objects written there would be hidden once it is mounted.
func (d *Directory) checkRoot() error {
	scratch := path.Join(d.dir, scratchDir)
	if _, err := d.fs.Stat(scratch); !isAbsent(err) {
		return nil // the operation itself reports other failures
	}
	names, err := d.fs.List(d.dir)
	readOnly := d.writers == nil
	if isAbsent(err) || err == nil && len(names) == 0 && !readOnly {
		return fmt.Errorf("the directory %s is missing or empty: mount or restore it; if its objects are permanently lost, "+
			"create %s and restart the node", d.dir, scratch)
	}
	return nil
}

// isAbsent reports whether err means that a path does not exist, including the case where one of its parents is a file.
func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// ensureOpen opens the Directory for writing, unless it is already open. Opening fails while the root is missing or
// empty.
func (d *Directory) ensureOpen(ctx context.Context) error {
	release, err := d.claim(ctx, opener)
	if err != nil {
		return err
	}
	defer release()
	if d.lock != nil {
		return nil
	}
	if err := d.checkRoot(); err != nil {
		return err
	}
	if err := d.noteReplaced(); err != nil {
		return err
	}
	return d.open()
}
