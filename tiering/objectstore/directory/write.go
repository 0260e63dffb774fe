package directory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path"
	"strconv"
	"syscall"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

var (
	errBody        = errors.New("reading the body") // the caller's side failed, not the store
	errIsDirectory = errors.New("the key is a prefix of another object, or is below an object")
)

// conditionalWriter is the pseudo-key that serializes PutIfAbsent calls on a Directory. The lock file that excludes the
// calls of other processes is named after it.
const conditionalWriter = ".put-if-absent"

// Put implements Bucket.
func (d *Directory) Put(
	ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	if err := objectstore.CheckPut(objectstore.OpPut, d.name(), key, size); err != nil {
		return err
	}
	if err := d.ensureOpen(ctx); err != nil {
		return d.failure(objectstore.OpPut, key, err)
	}
	temp, err := d.writeAside(ctx, body, size, options)
	if err != nil {
		return d.failure(objectstore.OpPut, key, err)
	}
	release, err := d.claim(ctx, key)
	if err != nil {
		return d.failure(objectstore.OpPut, key, errors.Join(err, d.fs.Remove(temp)))
	}
	defer release()
	if err := d.place(temp, key); err != nil {
		return d.failure(objectstore.OpPut, key, err)
	}
	return nil
}

// PutIfAbsent implements Bucket.
func (d *Directory) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	if err := objectstore.CheckPut(objectstore.OpPutIfAbsent, d.name(), key, int64(len(data))); err != nil {
		return false, err
	}
	created, err := d.putIfAbsent(ctx, key, data)
	if err != nil {
		return false, d.failure(objectstore.OpPutIfAbsent, key, err)
	}
	return created, nil
}

// putIfAbsent writes the object unless it exists. To make the check and the write atomic, it holds both the in-process
// lock of the key and a file lock that excludes putIfAbsent in other processes.
func (d *Directory) putIfAbsent(ctx context.Context, key string, data []byte) (created bool, err error) {
	if err := d.ensureOpen(ctx); err != nil {
		return false, err
	}
	releaseOthers, err := d.claim(ctx, conditionalWriter)
	if err != nil {
		return false, err
	}
	defer releaseOthers()
	lock, err := d.fs.Lock(path.Join(d.dir, scratchDir, conditionalWriter[1:]+".lock"))
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	release, err := d.claim(ctx, key)
	if err != nil {
		return false, err
	}
	defer release()
	switch info, err := d.fs.Stat(d.path(key)); {
	case err == nil && !info.IsDir():
		return false, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR):
		return false, err
	}
	temp, err := d.writeAside(ctx, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{})
	if err != nil {
		return false, err
	}
	return true, d.place(temp, key)
}

// writeAside writes the object to a temporary file, syncs it and returns its name.
func (d *Directory) writeAside(
	ctx context.Context, body io.ReaderAt, size int64, options objectstore.PutOptions,
) (string, error) {
	d.mu.Lock()
	d.serial++
	temp := path.Join(d.scratch, strconv.FormatInt(d.serial, 10))
	d.mu.Unlock()
	file, err := d.fs.Create(temp)
	if err != nil {
		return "", err
	}
	err = copyChecked(ctx, file, body, size, options)
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return "", errors.Join(err, d.fs.Remove(temp))
	}
	return temp, nil
}

func copyChecked(
	ctx context.Context, file vfs.File, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	var writeErr error
	position, crc := int64(0), uint32(0)
	err := objectstore.ForEachBlock(ctx, body, 0, size, func(block []byte) error {
		crc = crc32.Update(crc, objectstore.Castagnoli, block)
		n, err := file.WriteAt(block, position)
		position += int64(n)
		if options.Sent != nil {
			options.Sent(int64(n))
		}
		writeErr = err
		return err
	})
	switch {
	case writeErr != nil || ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", errBody, err)
	case options.HasCRC32C && crc != options.CRC32C:
		return fmt.Errorf("%w: %w", objectstore.ErrChecksum, objectstore.ChecksumMismatch(options.CRC32C, crc))
	}
	return nil
}

// place durably renames the file temp to the path of key, creating parent directories as needed. It keeps prune from
// removing them in the meantime. If the rename fails, it deletes temp.
func (d *Directory) place(temp, key string) error {
	dirs := objectstore.Parents(key)
	d.use(key, dirs, 1)
	err := d.makeDirs(dirs)
	if err == nil {
		err = d.fs.Rename(temp, d.path(key))
	}
	if errors.Is(err, fs.ErrNotExist) { // another process removed a directory that had become empty
		d.forget(dirs)
		if err = d.makeDirs(dirs); err == nil {
			err = d.fs.Rename(temp, d.path(key))
		}
	}
	renamed := err == nil
	if renamed {
		err = d.fs.SyncDir(path.Dir(d.path(key)))
	}
	d.use(key, dirs, -1)
	switch {
	case errors.Is(err, fs.ErrExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.EISDIR):
		err = errIsDirectory
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("its directory was removed twice by another process: %s", err.Error())
	}
	if !renamed {
		_, pruneErr := d.prune(parentOf(key))
		err = errors.Join(err, d.fs.Remove(temp), pruneErr)
	}
	return err
}

// makeDirs creates the directories of a key. It syncs each entry that is not known to be durable, even if another
// writer has created it.
func (d *Directory) makeDirs(dirs []string) error {
	d.mu.Lock()
	known := 0
	for known < len(dirs) {
		if _, durable := d.durable[dirs[known]]; !durable {
			break
		}
		known++
	}
	d.mu.Unlock()
	if known == len(dirs) {
		return nil
	}
	if err := d.checkRoot(); err != nil {
		return err
	}
	if err := d.fs.MkdirAll(d.path(dirs[len(dirs)-1])); err != nil {
		return err
	}
	for _, dir := range dirs[known:] {
		if err := d.fs.SyncDir(path.Dir(d.path(dir))); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.durable) > maxDurableDirs {
		clear(d.durable)
	}
	for _, dir := range dirs[known:] {
		d.durable[dir] = struct{}{}
	}
	return nil
}

func (d *Directory) forget(dirs []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, dir := range dirs {
		delete(d.durable, dir)
	}
}

// Delete implements Bucket. It removes directories that become empty, unless a running Put needs them.
func (d *Directory) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if err := objectstore.CheckGet(objectstore.OpDelete, d.name(), key, 0); err != nil {
			return err
		}
	}
	changed := map[string]struct{}{} // parents of removed objects
	for _, key := range keys {
		removed, err := d.remove(ctx, key)
		if err == nil && !removed {
			err = d.checkRoot()
		}
		if err != nil {
			return d.failure(objectstore.OpDelete, key, err)
		}
		if removed {
			changed[parentOf(key)] = struct{}{}
		}
	}
	toSync := map[string]struct{}{}
	for dir := range changed {
		remaining, err := d.prune(dir)
		if err != nil {
			return d.failure(objectstore.OpDelete, dir, err)
		}
		toSync[remaining] = struct{}{}
	}
	for dir := range toSync {
		if err := d.syncNearest(dir); err != nil {
			return d.failure(objectstore.OpDelete, dir, err)
		}
	}
	return nil
}

func (d *Directory) remove(ctx context.Context, key string) (removed bool, err error) {
	release, err := d.claim(ctx, key)
	if err != nil {
		return false, err
	}
	defer release()
	info, err := d.fs.Stat(d.path(key))
	if err == nil && !info.IsDir() {
		err = d.fs.Remove(d.path(key))
		removed = err == nil
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		err = nil
	}
	return removed, err
}

// prune removes a directory and its parents as long as they are empty and unused, and returns the first that stays.
func (d *Directory) prune(dir string) (remaining string, err error) {
	for dir != "" {
		removed, err := d.removeDir(dir)
		if err != nil || !removed {
			return dir, err
		}
		dir = parentOf(dir)
	}
	return dir, nil
}

// removeDir removes a directory if it is empty and no write is using it. A missing directory counts as removed. It
// holds d.mu throughout, so that no Put can start to use the directory. The lock is held only briefly, because no file
// data is touched.
func (d *Directory) removeDir(dir string) (removed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users[dir] > 0 {
		return false, nil
	}
	info, err := d.fs.Stat(d.path(dir))
	if err == nil {
		if !info.IsDir() {
			return false, nil // an object has replaced the directory
		}
		err = d.fs.Remove(d.path(dir))
	}
	switch {
	case err == nil, errors.Is(err, fs.ErrNotExist):
		delete(d.durable, dir)
		return true, nil
	case errors.Is(err, fs.ErrExist), errors.Is(err, syscall.ENOTEMPTY), errors.Is(err, syscall.ENOTDIR):
		return false, nil
	}
	return false, err
}

// syncNearest makes a removal durable by syncing the directory, or its nearest parent that still exists.
func (d *Directory) syncNearest(dir string) error {
	for {
		err := d.fs.SyncDir(d.path(dir))
		if !errors.Is(err, fs.ErrNotExist) || dir == "" {
			return err
		}
		dir = parentOf(dir)
	}
}

// claim locks a key against other writers that use this Directory, until release is called.
func (d *Directory) claim(ctx context.Context, key string) (release func(), err error) {
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		d.mu.Lock()
		other, taken := d.writers[key]
		if !taken {
			done := make(chan struct{})
			d.writers[key] = done
			d.mu.Unlock()
			return func() { d.releaseKey(key, done) }, nil
		}
		d.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
		}
	}
}

func (d *Directory) releaseKey(key string, done chan struct{}) {
	d.mu.Lock()
	delete(d.writers, key)
	d.mu.Unlock()
	close(done)
}

// use adds change (1 or -1) to the number of writes that are using key and its directories. prune does not remove a
// path that is in use.
func (d *Directory) use(key string, dirs []string, change int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range append(dirs, key) {
		if d.users[name] += change; d.users[name] == 0 {
			delete(d.users, name)
		}
	}
}

// parentOf returns the directory of a key, or "" for a top-level key.
func parentOf(key string) string {
	if parent := path.Dir(key); parent != "." {
		return parent
	}
	return ""
}
