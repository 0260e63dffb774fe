package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

// scratchDir holds unfinished files and locks. No component of a key starts with a dot, so it never collides with a
// key, and List skips it.
const scratchDir = ".tmp"

const (
	// maxOpeners is the maximum number of Directory values, across all processes, that can have one directory open for
	// writing. It bounds the search for a free lock file.
	maxOpeners = 1024
	// maxDurableDirs is the size above which the Directory.durable cache is cleared. An entry takes about 100 bytes.
	maxDurableDirs = 1 << 16
)

// Directory is a bucket in a file system: an object is a file, and its key is the path. Put writes and syncs a
// temporary file, renames it, and syncs every changed directory. So after a crash an object is complete or absent, and
// it is durable once Put has returned. Several processes may share the directory.
type Directory struct {
	fs      vfs.FS
	dir     string
	scratch string    // directory for this Directory's temporary files
	lock    io.Closer // file lock that marks scratch as in use

	mu      sync.Mutex               // guards the fields below
	serial  int64                    // number of the most recent temporary file
	writers map[string]chan struct{} // locked keys; each channel is closed on unlock
	users   map[string]int           // writes in progress per path; prune keeps these paths
	durable map[string]struct{}      // directories whose whole path from dir is known to be synced
}

var _ objectstore.Bucket = (*Directory)(nil)

// New opens the bucket in dir. It creates dir if necessary, and removes temporary files left by crashed writers.
func New(fsys vfs.FS, dir string) (*Directory, error) {
	d := newDirectory(fsys, dir)
	if err := d.open(); err != nil {
		return nil, fmt.Errorf("open the bucket in %s: %w", dir, err)
	}
	return d, nil
}

func newDirectory(fsys vfs.FS, dir string) *Directory {
	return &Directory{fs: fsys, dir: dir, writers: map[string]chan struct{}{}, users: map[string]int{},
		durable: map[string]struct{}{}}
}

func (d *Directory) open() error {
	root := path.Join(d.dir, scratchDir)
	if err := d.createScratch(root); err != nil {
		return err
	}
	if err := d.removeLeftovers(root); err != nil {
		return err
	}
	for n := range maxOpeners {
		scratch := path.Join(root, strconv.Itoa(n))
		lock, err := d.fs.Lock(scratch + ".lock")
		if err != nil && errors.Is(err, vfs.ErrLocked) {
			continue
		}
		if err != nil {
			return err
		}
		if err := d.fs.MkdirAll(scratch); err != nil {
			return errors.Join(err, lock.Close())
		}
		d.scratch, d.lock = scratch, lock
		return nil
	}
	return fmt.Errorf("it is already open %d times", maxOpeners)
}

// removeLeftovers deletes the scratch directories that are not locked, because their processes have ended.
func (d *Directory) removeLeftovers(root string) error {
	names, err := d.fs.List(root)
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, err := strconv.Atoi(name); err != nil {
			continue
		}
		lock, err := d.fs.Lock(path.Join(root, name+".lock"))
		if errors.Is(err, vfs.ErrLocked) {
			continue
		}
		if err == nil {
			err = errors.Join(d.fs.RemoveAll(path.Join(root, name)), lock.Close())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openReadOnly opens the bucket without creating or removing anything. The caller must not write to it.
func openReadOnly(fsys vfs.FS, dir string) (*Directory, error) {
	info, err := fsys.Stat(dir)
	if err == nil && !info.IsDir() {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return nil, fmt.Errorf("open the bucket in %s: %w", dir, err)
	}
	return &Directory{fs: fsys, dir: dir}, nil
}

// Close removes the scratch directory. The bucket must not be used afterwards.
func (d *Directory) Close() error {
	if d.lock == nil {
		return nil
	}
	return errors.Join(d.fs.RemoveAll(d.scratch), d.lock.Close())
}

// Get implements Bucket.
func (d *Directory) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if err := objectstore.CheckGet(objectstore.OpGet, d.name(), key, offset); err != nil {
		return 0, err
	}
	if len(dst) == 0 {
		return 0, nil
	}
	info, err := d.stat(ctx, objectstore.OpGet, key)
	if err == nil {
		err = objectstore.CheckETag(ctx, d.name(), key, info.ETag, time.Time{})
	}
	if err != nil {
		return 0, err
	}
	file, err := d.fs.Open(d.path(key))
	if err != nil {
		return 0, d.failure(objectstore.OpGet, key, err)
	}
	defer file.Close()
	n, err := file.ReadAt(dst, offset)
	if n == len(dst) {
		return n, nil
	}
	if err == io.EOF {
		return n, objectstore.PastEnd(d.name(), key, offset+int64(len(dst)), info.Size)
	}
	return n, d.failure(objectstore.OpGet, key, err)
}

// Stat implements Bucket.
func (d *Directory) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	if err := objectstore.CheckGet(objectstore.OpStat, d.name(), key, 0); err != nil {
		return objectstore.ObjectInfo{}, err
	}
	return d.stat(ctx, objectstore.OpStat, key)
}

func (d *Directory) stat(
	ctx context.Context, operation objectstore.Operation, key string,
) (objectstore.ObjectInfo, error) {
	if err := ctx.Err(); err != nil {
		return objectstore.ObjectInfo{}, d.failure(operation, key, err)
	}
	info, err := d.fs.Stat(d.path(key))
	if err == nil && info.IsDir() {
		err = fs.ErrNotExist
	}
	if err != nil {
		return objectstore.ObjectInfo{}, d.failure(operation, key, err)
	}
	return objectstore.ObjectInfo{Key: key, Size: info.Size(), ETag: objectstore.FileETag(info)}, nil
}

func (d *Directory) path(key string) string { return path.Join(d.dir, key) }

func (d *Directory) name() string { return "file://" + strings.TrimSuffix(d.dir, "/") }

// failure converts a file system error to an *objectstore.Error. Errors that it does not recognize, such as a full or
// failing disk or too many open files, count as temporary (ErrUnavailable).
func (d *Directory) failure(operation objectstore.Operation, key string, cause error) error {
	if isAbsent(cause) {
		cause = cmp.Or(d.checkRoot(), cause)
	}
	kind := objectstore.ErrUnavailable
	switch {
	case errors.Is(cause, context.Canceled), errors.Is(cause, context.DeadlineExceeded), errors.Is(cause, errBody):
		kind = nil
	case errors.Is(cause, objectstore.ErrChecksum):
		kind = objectstore.ErrChecksum
	case errors.Is(cause, errIsDirectory):
		kind = objectstore.ErrInvalidKey
	case (operation == objectstore.OpGet || operation == objectstore.OpStat) && isAbsent(cause):
		kind, cause = objectstore.ErrNotFound, nil
	case errors.Is(cause, fs.ErrPermission):
		kind = objectstore.ErrDenied
	}
	return objectstore.LocalFailure(operation, d.name(), key, kind, cause)
}
