package machine

import (
	"io"
	"math/rand/v2"
	"path"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

// DataDir is the value of firn.data.dir for a node on Disks.
const DataDir = "data"

// Disks hold what outlives a node: its logs, its metadata, and a bucket of its own.
type Disks struct {
	Gate   sync.RWMutex // while it is held for writing, the logs do not change
	Files  *vfs.Mem
	Pebble *pebblevfs.MemFS
	Bucket *objectstore.Memory

	locking sync.Mutex // see pebbleDisk
}

// NewDisks returns empty disks.
func NewDisks() *Disks {
	return &Disks{Files: vfs.NewMem(), Pebble: pebblevfs.NewCrashableMem(), Bucket: objectstore.NewMemory()}
}

// Metadata returns the file system for a node's Pebble databases.
func (d *Disks) Metadata() pebblevfs.FS { return pebbleDisk{d.Pebble, &d.locking} }

// Loss says what a crash leaves on the disks.
type Loss int

// The kinds of loss.
const (
	LoseNothing     Loss = iota // the process was killed, and the machine keeps running
	LoseSome                    // power loss: unsynced data is kept, dropped or torn
	LoseAllUnsynced             // power loss: all unsynced data is dropped
)

func (l Loss) String() string {
	return [...]string{"killed", "power cut", "power cut that loses all it can"}[l]
}

// Clone returns the disks as a crash at this instant would leave them. The originals stay in use. The bucket is
// elsewhere, and loses nothing.
func (d *Disks) Clone(what Loss, rng *rand.Rand) *Disks {
	d.Gate.Lock()
	defer d.Gate.Unlock()
	left := &Disks{Bucket: d.Bucket.Clone()}
	switch what {
	case LoseNothing:
		left.Pebble = d.clonePebble(100, rng)
		left.Files = d.Files.KillClone()
	case LoseSome:
		left.Pebble = d.clonePebble(rng.IntN(101), rng)
		left.Files = d.Files.CrashClone(rng)
	case LoseAllUnsynced:
		left.Pebble = d.clonePebble(0, rng)
		left.Files = d.Files.CrashCloneStrict()
	}
	return left
}

// clonePebble keeps a share of the unsynced data. Pebble creates a manifest, then the marker that names it, and syncs
// their directory once: it relies on a journaling file system, which keeps the order of such changes. The clone does
// not, and where that shows, all changes are kept instead.
func (d *Disks) clonePebble(percent int, rng *rand.Rand) *pebblevfs.MemFS {
	d.locking.Lock()
	left := d.Pebble.CrashClone(pebblevfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng})
	d.locking.Unlock()
	for _, database := range []string{"state", "raft"} {
		found, err := pebble.Peek(path.Join(DataDir, "metadata", database), left)
		if err != nil || !found.Exists {
			continue
		}
		if _, err := left.Stat(found.ManifestFilename); err != nil {
			return d.clonePebble(100, rng)
		}
	}
	return left
}

// pebbleDisk is a file system in memory on which a directory may be locked while it is cloned. Pebble's own deadlocks
// then, because Lock takes the mutex that CrashClone waits for a second time.
type pebbleDisk struct {
	*pebblevfs.MemFS
	locking *sync.Mutex
}

func (d pebbleDisk) Lock(name string) (io.Closer, error) {
	d.locking.Lock()
	defer d.locking.Unlock()
	return d.MemFS.Lock(name)
}
