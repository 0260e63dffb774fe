//go:build integration

package simulation

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/vfs"
)

const segmentsEvicted = "a short disk evicted uploaded segments"

// A short disk has less free space than eviction wants, but enough for all writes and for a clean health report.
const shortReserve, shortFree = 2 << 20, 5 << 20

// shortDisks makes the log disks of changing brokers short of space. The other checkers require that no record is lost
// by that, also when tiered storage is disabled. At the end all disks are short, and none may keep an uploaded segment.
func shortDisks(a *actor) {
	a.set(setting("firn.log.dirs.reserve.bytes", shortReserve))
	var short atomic.Uint64                                    // a bit for each node
	total := oneOf[int64](a.random, 4*shortFree, 20*shortFree) // on the larger one, eviction continues in an outage
	a.equip = append(a.equip, func(n *node, d *firn.Dependencies) {
		d.FS = shortDisk{d.FS, total, func(dir string) bool {
			isShort := short.Load()>>(n.id%64)&1 == 1 && slices.Contains(a.logDirectories(), dir)
			if isShort && shortFree < total/10 {
				a.faults.almostFull.Store(time.Now().UnixNano())
			}
			return isShort
		}}
	})
	a.work(func(a *actor) {
		for !a.over() {
			short.Store(a.random.Uint64())
			a.tracef("the short disks are %08b", uint8(short.Load()))
			time.Sleep(between(a.random, time.Second, 6*time.Second))
		}
		short.Store(0)
	})
	a.on(settling, func(a *actor) {
		cached := a.uploadedOnDisk() != nil
		short.Store(^uint64(0))
		a.within(wholeTimeout, "short disks evict all uploaded segments", a.uploadedOnDisk)
		if cached {
			a.reach(segmentsEvicted, 1)
		}
		short.Store(0)
		time.Sleep(2 * time.Second) // the next phase reads the local logs
	})
}

// uploadedOnDisk returns an error that names a local segment which eviction may delete, if there is one.
func (a *actor) uploadedOnDisk() error {
	for _, p := range a.awaitWhole().partitions {
		for _, r := range p.replicas {
			if p.Tier == nil || !r.Config.RemoteStorageEnable || r.Config.RemoteCopyDisable || r.Config.RegistryManaged {
				continue
			}
			if segments := r.Segments(); len(segments) > 1 && segments[0].EndOffset <= p.Tier.End {
				return fmt.Errorf("%v has a segment up to %d on %v", p.placed, segments[0].EndOffset, r)
			}
		}
	}
	return nil
}

type shortDisk struct {
	vfs.FS
	totalBytes int64
	isShort    func(dir string) bool
}

func (d shortDisk) Space(dir string) (vfs.Space, error) {
	space, err := d.FS.Space(dir)
	if err == nil && d.isShort(dir) {
		space = vfs.Space{TotalBytes: d.totalBytes, FreeBytes: min(space.FreeBytes, shortFree)}
	}
	return space, err
}
