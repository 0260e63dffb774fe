package vfs

import (
	"io/fs"
	"sync"
	"time"
)

// inode is either a directory or a file's content.
type inode struct {
	folder  *folder
	content *content
}

// folder is a directory of a Mem. entries is its current content, durable its content at the last SyncDir, and pending
// the changes since then, in order.
type folder struct {
	entries map[string]*inode
	durable map[string]*inode
	pending []*entryOp
}

func newFolder() *folder {
	return &folder{entries: map[string]*inode{}, durable: map[string]*inode{}}
}

// sync makes this directory's side of every pending change durable. The other side of a cross-directory rename stays
// pending.
func (f *folder) sync() {
	for _, op := range f.pending {
		op.applyTo(f, f.durable)
		if op.addTo == f {
			op.addDurable = true
		}
		if op.removeFrom == f {
			op.removeDurable = true
		}
	}
	f.pending = nil
}

// entryOp is one atomic change of directory entries. It adds a name, removes a name, or does both for a rename.
type entryOp struct {
	number                    int64 // the sequence number among all directory changes of the Mem
	node                      *inode
	removeFrom, addTo         *folder
	removeName, addName       string
	removeDurable, addDurable bool // true once removeFrom or addTo, respectively, has been synced
}

// applyTo applies directory f's side of the change to entries.
func (op *entryOp) applyTo(f *folder, entries map[string]*inode) {
	if op.removeFrom == f {
		delete(entries, op.removeName)
	}
	if op.addTo == f {
		entries[op.addName] = op.node
	}
}

// undecided returns the directories in which the change is not durable yet.
func (op *entryOp) undecided() []*folder {
	folders := make([]*folder, 0, 2)
	if op.removeFrom != nil && !op.removeDurable {
		folders = append(folders, op.removeFrom)
	}
	if op.addTo != nil && !op.addDurable {
		folders = append(folders, op.addTo)
	}
	return folders
}

type memInfo struct {
	name     string
	size     int64
	modified time.Time
	folder   bool
}

func (i memInfo) Name() string       { return i.name }
func (i memInfo) Size() int64        { return i.size }
func (i memInfo) ModTime() time.Time { return i.modified }
func (i memInfo) IsDir() bool        { return i.folder }
func (i memInfo) Sys() any           { return nil }

func (i memInfo) Mode() fs.FileMode {
	if i.folder {
		return fs.ModeDir | dirMode
	}
	return fileMode
}

type memLock struct {
	mem     *Mem
	content *content
	once    sync.Once
}

func (l *memLock) Close() error {
	l.once.Do(func() {
		l.mem.mu.Lock()
		defer l.mem.mu.Unlock()
		l.content.locked = false
	})
	return nil
}
