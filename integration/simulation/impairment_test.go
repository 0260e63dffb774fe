//go:build integration

package simulation

import (
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/vfs"
)

// impairment is what is wrong with a node's machine. A stored value never changes.
type impairment struct {
	changed chan struct{} // closed when another value replaces this one

	paused bool
	// logsHang and metadataHangs block the syncs of a disk, and with freezes all its operations.
	logsHang, metadataHangs, freezes bool
	slowBy                           time.Duration // is added to each sync
	full                             bool
	// logsFail and metadataFails decide whether an operation returns an error. They may be nil.
	logsFail      func(vfs.Op) error
	metadataFails func(errorfs.Op) error
}

// impair changes what is wrong with a node's machine. That outlasts its processes.
func (n *node) impair(change func(*impairment)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before := n.impairment.Load()
	next := *before
	next.changed = make(chan struct{})
	change(&next)
	n.impairment.Store(&next)
	close(before.changed)
}

// frozen reports whether the node may hold its locks for a long time.
func (n *node) frozen() bool {
	now := n.impairment.Load()
	return now.paused || now.logsHang || now.metadataHangs
}

// waitWhile blocks while the process is paused or a condition holds. It returns nil once the process has crashed.
func (p *process) waitWhile(blocked func(*impairment) bool) *impairment {
	for !p.crashed.Load() {
		now := p.owner.impairment.Load()
		if !now.paused && !blocked(now) {
			return now
		}
		<-now.changed
	}
	return nil
}

// awaitResume blocks while the process is paused. Goroutines cannot be stopped, so each stops at its next contact with
// the network, a disk, the bucket, the wall clock or the log.
func (p *process) awaitResume() { p.waitWhile(func(*impairment) bool { return false }) }

const metadataDirectory = machine.DataDir + "/metadata"

func (p *process) beforeFileOperation(op vfs.Op) error {
	syncs := op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncData || op.Kind == vfs.OpSyncDir
	metadata := strings.HasPrefix(op.Name, metadataDirectory)
	if syncs {
		time.Sleep(time.Duration(p.owner.syncTime.Load()) + p.owner.impairment.Load().slowBy)
	}
	now := p.waitWhile(func(i *impairment) bool {
		return (syncs || i.freezes) && (metadata && i.metadataHangs || !metadata && i.logsHang)
	})
	if now == nil || now.logsFail == nil || metadata {
		return nil
	}
	return p.injected(now.logsFail(op))
}

// beforeDatabaseOperation delays only the syncs of write-ahead logs, unless the disk freezes. Pebble holds a mutex
// while it syncs other files.
func (p *process) beforeDatabaseOperation(op errorfs.Op) error {
	syncs := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo
	syncsLog := syncs && strings.HasSuffix(op.Path, ".log")
	if syncsLog && p.owner.s.plan.overlay {
		time.Sleep(time.Duration(p.owner.syncTime.Load())/4 + p.owner.impairment.Load().slowBy)
	}
	now := p.waitWhile(func(i *impairment) bool { return i.metadataHangs && (syncsLog || i.freezes) })
	if now == nil || now.metadataFails == nil {
		return nil
	}
	return p.injected(now.metadataFails(op))
}

func (p *process) injected(err error) error {
	if errors.Is(err, syscall.EIO) {
		p.mayExit.Store(true)
	}
	return err
}

// files returns the node's log disk, bypassing its faults.
func (n *node) files() *vfs.Mem {
	disks, _ := n.current()
	return disks.Files
}
