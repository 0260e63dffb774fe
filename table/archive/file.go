package archive

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"

	"github.com/firnlog/firn/tiering/objectstore"
)

// RejectedSuffix ends the name of a file with the rejected rows of an import. Directories and patterns skip such files.
const RejectedSuffix = ".rejected"

// File is a local file or an object, as a Finder found it.
type File struct {
	// Name is for messages and results: the local path as the user would write it, or the object's URL without options.
	// The key in the URL is not percent-encoded.
	Name string
	Size int64
	ETag string // empty for a local file, and never for an object

	bucket  *bucket // nil for a local file and with file://
	workDir string  // the directory that a relative Name starts from
	regular bool    // true for a regular file on the local disk
	queued  atomic.Pointer[queued]
}

// Content is an open File. Close may be called twice, and concurrently with a read, which it ends. ReadAt may be called
// concurrently, and does not move the position of Read.
type Content interface {
	io.Reader
	io.ReaderAt
	io.Closer
	Size() int64
}

// Remote reports whether the file is an object, which includes a file named by a file:// URL.
func (f *File) Remote() bool { return f.ETag != "" }

// Path identifies the file: it is the absolute local path, or the scheme, bucket and whole key of an object.
func (f *File) Path() string {
	switch {
	case f.bucket != nil:
		return f.bucket.identity + f.key()
	case f.Remote():
		return f.Name
	}
	return filepath.Join(f.workDir, f.Name)
}

func (f *File) key() string { return f.Name[len(f.bucket.written):] }

// Open opens the file. For an object it does not wait for the store, so the first read reports a failure. All reads
// fail once ctx ends. Reading an object that has changed since it was found fails with objectstore.ErrChanged.
func (f *File) Open(ctx context.Context) (Content, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if f.bucket != nil {
		return openObject(ctx, f), nil
	}
	return openLocal(ctx, f)
}

// changed returns the error for an object that is no longer the one that was found. event says what happened to it.
func (f *File) changed(event string) error {
	return fmt.Errorf("%s: %w: it was %s after the import had listed it; run the command again when the archive is "+
		"no longer being rewritten", f.Name, objectstore.ErrChanged, event)
}
