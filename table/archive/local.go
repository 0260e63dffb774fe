package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/firnlog/firn/tiering/objectstore"
)

// fileScheme begins the Name of a file that a file:// URL has named. Such files are found like local ones, not through
// the directory back end, which hides the names that firn itself would not write and follows links to directories.
const fileScheme = "file://"

// walk finds files on the local disk.
type walk struct {
	scheme  string // fileScheme, or "" for local files
	workDir string
	files   []*File
	skipped *[]string // see Finder
}

func (f *Finder) findLocal(ctx context.Context, arg, scheme string) (_ []*File, warning string, err error) {
	w := walk{scheme: scheme, skipped: &f.skipped}
	if scheme != "" {
		arg = filepath.Clean(arg)
	}
	if !filepath.IsAbs(arg) {
		if w.workDir, err = os.Getwd(); err != nil {
			return nil, "", err
		}
	}
	if err := w.expand(ctx, arg); err != nil {
		return nil, "", err
	}
	if f.tables == nil {
		f.tables = managedTables{}
	}
	files := sortByName(w.files)
	warning, err = checkTables(scheme+arg, files, func(file *File) managedTable {
		return f.tables.around(filepath.Dir(strings.TrimPrefix(file.Path(), scheme)))
	})
	if err != nil {
		return nil, "", err
	}
	return files, warning, nil
}

// expand finds the files for a file name, directory or glob pattern.
func (w *walk) expand(ctx context.Context, arg string) error {
	root, pattern := arg, []string{"**"}
	switch info, err := os.Stat(arg); {
	case err == nil && !info.IsDir():
		w.add(arg, info)
		return nil
	case err == nil:
	case !strings.ContainsAny(arg, "*?["):
		return err
	default:
		root, _ = filepath.Split(arg[:strings.IndexAny(arg, "*?[")])
		pattern = strings.Split(filepath.ToSlash(filepath.Clean(arg[len(root):])), "/")
	}
	err := w.match(ctx, filepath.Clean(root), pattern)
	if err == nil && len(w.files) == 0 {
		return fmt.Errorf("%s: %w", w.scheme+arg, errNoFiles)
	}
	return err
}

// match finds the files below folder that match the pattern's path elements, or are in a matching directory. It does
// not follow links to directories, which could form a cycle.
func (w *walk) match(ctx context.Context, folder string, pattern []string) error {
	entries, err := os.ReadDir(folder)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return err
	}
	rest := pattern[1:]
	switch {
	case len(rest) == 0:
		rest = []string{"**"}
	case pattern[0] == "**":
		if err := w.match(ctx, folder, rest); err != nil {
			return err
		}
		rest = pattern
	}
	for _, entry := range entries {
		fits, err := filepath.Match(pattern[0], entry.Name())
		if err != nil {
			return fmt.Errorf("%s: %w", pattern[0], err)
		}
		switch name := filepath.Join(folder, entry.Name()); {
		case !fits:
		case entry.IsDir() && !isSkipped(entry.Name()):
			err = w.match(ctx, name, rest)
		case len(pattern) == 1 || !entry.Type().IsRegular():
			err = w.visit(name, entry, len(pattern) == 1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// visit adds an entry that is not searched to the files or to the skipped names. matched is true if it matches the
// whole pattern. Otherwise only what is below it could.
func (w *walk) visit(name string, entry fs.DirEntry, matched bool) error {
	info, err := os.Stat(name)
	if err != nil {
		if info, err = entry.Info(); err != nil { // a broken link fails when it is opened
			return err
		}
	}
	switch {
	case info.IsDir():
		*w.skipped = append(*w.skipped, w.scheme+name+"/")
	case !matched:
	case isSkipped(entry.Name()) || info.Mode().Type()&^fs.ModeSymlink != 0:
		*w.skipped = append(*w.skipped, w.scheme+name)
	default:
		w.add(name, info)
	}
	return nil
}

func (w *walk) add(name string, info fs.FileInfo) {
	file := &File{Name: w.scheme + name, Size: info.Size(), workDir: w.workDir, regular: info.Mode().IsRegular()}
	if w.scheme != "" {
		file.ETag = objectstore.FileETag(info)
	}
	w.files = append(w.files, file)
}

// localContent is an open file on the local disk.
type localContent struct {
	ctx  context.Context // ends the reads
	file *File
	open *os.File
	size func() int64
}

func openLocal(ctx context.Context, f *File) (Content, error) {
	name, flags := f.Name, os.O_RDONLY
	if f.Remote() {
		name = name[len(fileScheme):]
	}
	if f.regular {
		flags |= syscall.O_NONBLOCK // a regular file ignores it, but package os then saves four system calls
	}
	open, err := os.OpenFile(name, flags, 0)
	if f.Remote() && errors.Is(err, fs.ErrNotExist) {
		return nil, f.changed("deleted")
	}
	if err != nil {
		return nil, err
	}
	return &localContent{ctx: ctx, file: f, open: open, size: sync.OnceValue(func() int64 {
		if info, err := open.Stat(); err == nil && !f.Remote() {
			return info.Size() // a local file may have changed since it was found
		}
		return f.Size
	})}, nil
}

func (c *localContent) Size() int64 { return c.size() }

func (c *localContent) Read(p []byte) (int, error) { return c.checked(c.open.Read(p)) }

func (c *localContent) ReadAt(p []byte, position int64) (int, error) {
	return c.checked(c.open.ReadAt(p, position))
}

// checked returns the result of a read, unless the context has ended, or the file is an object and has changed.
func (c *localContent) checked(n int, err error) (int, error) {
	if c.ctx.Err() != nil {
		return 0, &fs.PathError{Op: "read", Path: c.file.Name, Err: context.Cause(c.ctx)}
	}
	if !c.file.Remote() {
		return n, err
	}
	switch info, statErr := c.open.Stat(); {
	case statErr != nil:
		return 0, statErr
	case objectstore.FileETag(info) != c.file.ETag:
		return 0, c.file.changed("replaced")
	}
	return n, err
}

func (c *localContent) Close() error {
	if err := c.open.Close(); !errors.Is(err, fs.ErrClosed) {
		return err
	}
	return nil
}
