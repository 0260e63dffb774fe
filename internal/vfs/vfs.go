package vfs

import (
	"io"
	"os"
)

// FS is the set of file system operations that firn needs. Names are slash-separated paths. Errors can be matched with
// errors.Is against those of package io/fs.
//
// It is a single large interface so that fault injection, crash simulation and logging cover every operation on a
// directory tree.
type FS interface {
	// Create creates or truncates a file, and opens it for reading and writing.
	Create(name string) (File, error)
	// Open opens an existing file for reading only.
	Open(name string) (File, error)
	// OpenReadWrite opens an existing file for reading and writing, without truncating it.
	OpenReadWrite(name string) (File, error)
	// Remove deletes a file or an empty directory.
	Remove(name string) error
	// RemoveAll deletes a file, or a directory with all its contents. It returns nil if name does not exist.
	RemoveAll(name string) error
	// Rename moves a file or directory within the file system, replacing a file of the new name. It is durable once
	// SyncDir of both parents has returned.
	Rename(oldName, newName string) error
	// MkdirAll makes a directory and its missing parents.
	MkdirAll(dir string) error
	// List returns the names (not paths) in a directory, sorted.
	List(dir string) ([]string, error)
	// Stat describes a file or directory.
	Stat(name string) (os.FileInfo, error)
	// SyncDir makes the entries of a directory durable: files created, renamed or removed in it.
	SyncDir(dir string) error
	// Lock takes an exclusive lock on the named file, creating the file if needed. The lock is released by Close or when
	// the process dies. If it is already held, even by this process, Lock fails at once with ErrLocked.
	Lock(name string) (io.Closer, error)
	// Space returns the total size of the file system that contains dir, and the space available to an unprivileged
	// process.
	Space(dir string) (Space, error)
}

// Space holds the total and available space of a file system, in bytes.
type Space struct {
	TotalBytes int64
	FreeBytes  int64
}

// File is an open file. Reads and writes at explicit offsets may run concurrently.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Name is the name the file was opened by.
	Name() string
	// Size is the current length in bytes.
	Size() (int64, error)
	// Truncate sets the length.
	Truncate(size int64) error
	// Sync makes content and metadata durable. A caller must treat a failed Sync as the loss of everything not yet
	// synced and never call it again for the same data.
	Sync() error
	// SyncData makes the content durable and as much metadata as is needed to read it (fdatasync).
	SyncData() error
	// OSFile returns the underlying *os.File, for sendfile and mmap. It is nil for in-memory files, and for wrappers that
	// must intercept every read, such as NewFaulty.
	OSFile() *os.File
}
