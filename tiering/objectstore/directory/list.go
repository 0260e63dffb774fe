package directory

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/firnlog/firn/tiering/objectstore"
)

// List implements Bucket. It reads one directory at a time, and calls Stat only for entries that it may visit.
func (d *Directory) List(
	ctx context.Context, prefix, startAfter string, visit func(objectstore.ObjectInfo) error,
) error {
	dir := "" // the deepest directory that contains all keys with this prefix
	if slash := strings.LastIndexByte(prefix, '/'); slash >= 0 {
		dir = prefix[:slash]
	}
	if dir != "" && objectstore.CheckKey(dir) != nil {
		return nil // no valid key can have this prefix
	}
	l := lister{d: d, prefix: prefix, startAfter: startAfter, visit: visit}
	if err := l.list(ctx, dir); err != nil {
		if l.visitErr != nil {
			return objectstore.IgnoreSkipAll(l.visitErr)
		}
		return d.failure(objectstore.OpList, prefix, err)
	}
	if err := d.checkRoot(); err != nil { // a missing root must not look like an empty bucket
		return d.failure(objectstore.OpList, prefix, err)
	}
	return nil
}

type lister struct {
	d          *Directory
	prefix     string
	startAfter string
	visit      func(objectstore.ObjectInfo) error
	visitErr   error // the error with which visit ended the listing, if any
}

// entry is a file or directory in a listing.
type entry struct {
	key  string
	info fs.FileInfo
}

// sortKey returns a string that sorts entries in key order. For a directory it ends in a slash, because all keys below
// a directory start with its name and a slash.
func (e entry) sortKey() string {
	if e.info.IsDir() {
		return e.key + "/"
	}
	return e.key
}

func (l *lister) list(ctx context.Context, dir string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	names, err := l.d.fs.List(l.d.path(dir))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil // removed meanwhile, or never there
	}
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !l.wants(join(dir, name)) })
	for len(names) > 0 {
		group := names[:groupSize(names)]
		names = names[len(group):]
		if err := l.listGroup(ctx, dir, group); err != nil {
			return err
		}
	}
	return nil
}

// wants reports whether an object with this key, or one below it, may have to be visited.
func (l *lister) wants(key string) bool {
	below := key + "/"
	if !strings.HasPrefix(key, l.prefix) && !strings.HasPrefix(l.prefix, below) {
		return false
	}
	if below < l.startAfter && !strings.HasPrefix(l.startAfter, below) {
		return false
	}
	return objectstore.CheckKey(key) == nil // a file whose path is not a valid key is not an object
}

// groupSize returns how many leading names of a sorted list must be sorted again once it is known which are
// directories. These are names[0] and the names that extend it with a byte less than '/': "a.b" sorts after the file
// "a", but before the keys in the directory "a/".
func groupSize(names []string) int {
	n := 1
	for n < len(names) && strings.HasPrefix(names[n], names[0]) && names[n][len(names[0])] < '/' {
		n++
	}
	return n
}

func (l *lister) listGroup(ctx context.Context, dir string, names []string) error {
	entries := make([]entry, 0, len(names))
	for _, name := range names {
		key := join(dir, name)
		info, err := l.d.fs.Stat(l.d.path(key))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted meanwhile
		}
		if err != nil {
			return err
		}
		entries = append(entries, entry{key: key, info: info})
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.sortKey(), b.sortKey()) })
	for _, e := range entries {
		if err := l.listEntry(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

func (l *lister) listEntry(ctx context.Context, e entry) error {
	if e.info.IsDir() {
		return l.list(ctx, e.key)
	}
	if !strings.HasPrefix(e.key, l.prefix) || e.key <= l.startAfter {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	l.visitErr = l.visit(objectstore.ObjectInfo{Key: e.key, Size: e.info.Size(), ETag: objectstore.FileETag(e.info)})
	return l.visitErr
}

func join(dir, name string) string {
	if dir == "" {
		return name
	}
	return dir + "/" + name
}
