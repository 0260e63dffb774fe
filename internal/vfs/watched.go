package vfs

import "github.com/firnlog/firn/internal/system/stall"

// NewWatched returns a file system that tracks its disk operations in a stall.Watch. watchOf returns the watch for a
// path, or nil. It tracks opens, writes, truncations, syncs, Remove, Rename, MkdirAll, Space, ReadFromDisk and
// WriteBack. It does not track RemoveAll, which is many operations, or File.ReadAt, which is expected to hit the page
// cache. Unlike NewFaulty and NewLogging, it still allows sendfile and memory maps.
func NewWatched(fsys FS, watchOf func(name string) *stall.Watch) FS {
	return &watchedFS{FS: fsys, watchOf: watchOf}
}

type watchedFS struct {
	FS
	watchOf func(name string) *stall.Watch
}

func (w *watchedFS) open(name string, open func(string) (File, error)) (File, error) {
	watch := w.watchOf(name)
	defer watch.Begin().End()
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	return &watchedFile{File: file, watch: watch}, nil
}

func (w *watchedFS) Create(name string) (File, error) { return w.open(name, w.FS.Create) }

func (w *watchedFS) Open(name string) (File, error) { return w.open(name, w.FS.Open) }

func (w *watchedFS) OpenReadWrite(name string) (File, error) { return w.open(name, w.FS.OpenReadWrite) }

func (w *watchedFS) Remove(name string) error {
	defer w.watchOf(name).Begin().End()
	return w.FS.Remove(name)
}

func (w *watchedFS) Rename(oldName, newName string) error {
	defer w.watchOf(newName).Begin().End()
	return w.FS.Rename(oldName, newName)
}

func (w *watchedFS) MkdirAll(dir string) error {
	defer w.watchOf(dir).Begin().End()
	return w.FS.MkdirAll(dir)
}

func (w *watchedFS) SyncDir(dir string) error {
	defer w.watchOf(dir).Begin().End()
	return w.FS.SyncDir(dir)
}

func (w *watchedFS) Space(dir string) (Space, error) {
	defer w.watchOf(dir).Begin().End()
	return w.FS.Space(dir)
}

type watchedFile struct {
	File
	watch *stall.Watch
}

func (f *watchedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.watch.Begin().End()
	return f.File.WriteAt(p, off)
}

func (f *watchedFile) Truncate(size int64) error {
	defer f.watch.Begin().End()
	return f.File.Truncate(size)
}

func (f *watchedFile) Sync() error {
	defer f.watch.Begin().End()
	return f.File.Sync()
}

func (f *watchedFile) SyncData() error {
	defer f.watch.Begin().End()
	return f.File.SyncData()
}

// ReadResident implements residency. Like Resident, it is not tracked, because it is not expected to wait for the disk.
func (f *watchedFile) ReadResident(p []byte, off int64) (int, error) {
	return ReadResident(f.File, p, off)
}

func (f *watchedFile) Resident(position, size int64) bool {
	known, ok := f.File.(residency)
	return !ok || known.Resident(position, size)
}

// beginOn marks the start of an operation on a file that may be watched, and returns the unwrapped file.
func beginOn(file File) (File, stall.Operation) {
	if watched, ok := file.(*watchedFile); ok {
		return watched.File, watched.watch.Begin()
	}
	return file, stall.Operation{}
}
