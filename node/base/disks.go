package base

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/system/stall"
	"github.com/firnlog/firn/internal/vfs"
)

// Disks watches the log directories and the metadata directory of a node that belongs to a cluster.
type Disks struct {
	base *Base
	fs   vfs.FS // times each operation with the stall.Watch of its log directory
	dirs []watchedDirectory
	// wasFull is true for each directory that Full found short of space, until it has enough free space again.
	wasFull map[string]bool
}

type watchedDirectory struct {
	path  string
	watch *stall.Watch
}

// watchDisks returns the file system for the logs, which detects stalled operations. A standalone node could not hand
// its leaderships to another node, so it gets the unwatched file system.
func (b *Base) watchDisks() vfs.FS {
	if !b.Meta.Clustered() {
		return b.FS
	}
	b.Disks = &Disks{base: b, wasFull: map[string]bool{}}
	for _, dir := range b.Config.LogDirs {
		b.Disks.dirs = append(b.Disks.dirs, watchedDirectory{path: path.Clean(dir), watch: &stall.Watch{}})
	}
	b.Disks.fs = vfs.NewWatched(b.FS, b.Disks.watchOf)
	return b.Disks.fs
}

func (d *Disks) watchOf(name string) *stall.Watch {
	name = path.Clean(name)
	var innermost watchedDirectory
	for _, dir := range d.dirs {
		rest, below := strings.CutPrefix(name, dir.path)
		if below && (rest == "" || rest[0] == '/') && len(dir.path) > len(innermost.path) {
			innermost = dir
		}
	}
	return innermost.watch
}

// serving returns the log directories that have not failed: a failed directory is offline, and does not make the node
// unhealthy. It returns nil on a dedicated controller, which does not use its log directories.
func (d *Disks) serving() (paths []string) {
	if !d.base.isBroker() {
		return nil
	}
	for _, dir := range d.base.Logs.Directories() {
		if dir.Err == nil {
			paths = append(paths, dir.Path)
		}
	}
	return paths
}

// Stalled returns an error that names a directory in which an operation has run for longer than the timeout, or nil.
// One goroutine calls it every stall.Interval. It does not touch a disk.
func (d *Disks) Stalled(timeout time.Duration) error {
	var stalled []string
	if d.base.Meta.DiskStalled() {
		stalled = append(stalled, d.base.Config.MetadataDir)
	}
	for _, dir := range d.serving() {
		if d.watchOf(dir).Sample() >= timeout {
			stalled = append(stalled, dir)
		}
	}
	if len(stalled) == 0 {
		return nil
	}
	return fmt.Errorf("a disk operation in %s took longer than %v (firn.disk.timeout.ms)", stalled[0], timeout)
}

const (
	// largeBatch caps the free space that a disk needs beyond its reserve in order not to count as full. It is enough for
	// the append of one large batch.
	largeBatch = 2 << 20
	// leastReserve is the minimum reserve, which applies even if firn.log.dirs.reserve.bytes is 0.
	leastReserve = 16 << 10
)

// Full returns an error if the metadata directory or an online log directory is short of space. Once full, a directory
// needs 1.25 times the reserve free to recover, so that the node's health does not flap with every segment. Full may
// block on disk I/O, and is not safe for concurrent use.
func (d *Disks) Full() (full error) {
	m := d.base
	if m.full() {
		full = fmt.Errorf("the disk of %s ran out of space and still has too little", m.Config.MetadataDir)
	} else if err := m.Trouble(); vfs.Full(err) {
		full = err
	}
	if full != nil {
		d.wasFull[m.Config.MetadataDir] = true
		return full
	}
	reserve := max(m.Config.Log.ReserveBytes, leastReserve)
	for _, dir := range append(d.serving(), m.Config.MetadataDir) {
		needed := reserve + min(reserve/8, largeBatch)
		if d.wasFull[dir] {
			needed = reserve + reserve/4
		}
		// An error does not count as full: the log manager takes a failing directory offline.
		space, err := d.fs.Space(dir)
		d.wasFull[dir] = err == nil && space.FreeBytes < needed
		if d.wasFull[dir] && full == nil {
			full = fmt.Errorf("%s has %d bytes free but needs %d (firn.log.dirs.reserve.bytes)", dir, space.FreeBytes, needed)
		}
	}
	return full
}

// Probe flushes the state database and syncs a file in every online log directory. An unhealthy node has little
// traffic, and its disks must not appear healthy just because they are idle.
func (d *Disks) Probe() error {
	errs := []error{d.base.State.Flush()}
	for _, dir := range d.serving() {
		file, err := d.fs.OpenReadWrite(path.Join(dir, LockName))
		if err == nil {
			// Truncating the empty file changes its inode, so that the sync reaches the disk.
			err = errors.Join(file.Truncate(0), file.Sync(), file.Close())
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
