//go:build integration

package simulation

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/vfs"
	product "github.com/firnlog/firn/node"
)

const logSuffix = ".log"

func drawIndexSuffix(random *rand.Rand) string {
	return oneOf(random, ".index", ".timeindex", ".txnindex")
}

// segmentFile is the data or an index of a sealed segment on one node.
type segmentFile struct {
	on         *node
	partition  *partition
	segment    storage.SegmentInfo
	suffix     string
	waitsSince time.Time // for allowReplacement
	emptied    bool      // before a removal, so that an open descriptor is no intact copy

	// damageFile sets the fields below.
	defect          defect
	intact, damaged []byte
	offset          int64  // of the damaged batch
	altered         []byte // that batch, if it has a flipped bit
}

func (f *segmentFile) name() string {
	return fmt.Sprintf("%v/%020d%s", f.partition, f.segment.BaseOffset, f.suffix)
}

func (f *segmentFile) String() string { return fmt.Sprint(f.name(), " on ", f.on) }

// path follows a replica that moves between log directories.
func (f *segmentFile) path() (name string) {
	for _, parent := range f.on.s.logDirectories() {
		name = path.Join(parent, f.name())
		if _, err := f.on.files().Stat(path.Dir(name)); err == nil {
			break
		}
	}
	return name
}

// damageFile draws a defect and applies it. In a data file it hits the first batch that reaches an offset. It reports
// false if there is no such batch, or the file is empty or gone.
func (a *actor) damageFile(f *segmentFile, offset int64) bool {
	if f.intact, _ = vfs.ReadFile(f.on.files(), f.path()); len(f.intact) == 0 {
		return false
	}
	f.defect, f.damaged, f.offset = drawDefect(a.random, int64(len(f.intact))), bytes.Clone(f.intact), offset
	if f.suffix == logSuffix && !f.aimAtBatch(a.random) {
		return false
	}
	a.tracef("damages %v for offset %d: %v", f, f.offset, f.defect)
	a.noteCorruption(f.on, f.partition.String())
	switch f.defect.kind {
	case bitFlipped:
		f.damaged[f.defect.position] ^= 1 << f.defect.bit
	case truncated:
		f.damaged = f.damaged[:f.defect.position]
	case removed:
		f.damaged = nil
		if f.emptied {
			a.overwrite(f)
		}
		a.must("remove "+f.String(), errors.Join(f.on.files().Remove(f.path()), f.on.files().SyncDir(path.Dir(f.path()))))
		return true
	}
	a.faults.files.Store(new(append(a.damagedFiles(), f)))
	a.overwrite(f)
	return true
}

// overwrite changes a file in place, so that open descriptors see it.
func (a *actor) overwrite(f *segmentFile) {
	file, err := f.on.files().OpenReadWrite(f.path())
	a.must("open "+f.String(), err)
	_, err = file.WriteAt(f.damaged, 0)
	a.must("write "+f.String(), errors.Join(err, file.Truncate(int64(len(f.damaged))), file.Sync(), file.Close()))
}

// aimAtBatch moves the defect into a batch. Most flips hit the fields that its checksum does not cover.
func (f *segmentFile) aimAtBatch(random *rand.Rand) bool {
	const baseOffsetEnd, lengthEnd, leaderEpochEnd, checksumEnd = 8, 12, 16, 21
	for batch, rest, err := record.Next(f.damaged); err == nil; batch, rest, err = record.Next(rest) {
		if batch.LastOffset() < f.offset {
			continue
		}
		within := oneOf(random, 0, random.IntN(len(batch)))
		if f.defect.kind == bitFlipped {
			f.altered = batch
			within = oneOf(random, baseOffsetEnd-1, lengthEnd-1, leaderEpochEnd-1, random.IntN(checksumEnd),
				random.IntN(len(batch)), random.IntN(len(batch)))
		}
		f.offset, f.defect.position = batch.BaseOffset(), int64(len(f.damaged)-len(rest)-len(batch)+within)
		return true
	}
	return false
}

func (s *simulation) damagedFiles() []*segmentFile {
	if files := s.faults.files.Load(); files != nil {
		return slices.Clip(*files)
	}
	return nil
}

// expectUnaltered fails the run if a response has a batch with a flipped bit. The ledgers know no leader epochs.
func (a *actor) expectUnaltered(p *partition, broker int32, batches []byte) {
	for _, f := range a.damagedFiles() {
		if f.altered != nil && f.partition.id == p.id && bytes.Contains(batches, f.altered) {
			a.failf("broker %d has served the batch at offset %d as in %v, where %v", broker, f.offset, f, f.defect)
		}
	}
}

// unchanged reports whether the file is as damageFile has left it.
func (f *segmentFile) unchanged() bool {
	data, err := vfs.ReadFile(f.on.files(), f.path())
	return (err != nil) == (f.defect.kind == removed) && bytes.Equal(data, f.damaged)
}

// repaired returns an error while the replica is offline, or has the damaged file in its log.
func (f *segmentFile) repaired() error {
	process := f.on.serving()
	if process == nil || f.on.frozen() {
		return fmt.Errorf("%v does not serve", f.on)
	}
	r, found := product.Inspect(process).Replica(f.partition.id)
	if found && (r.Err != nil || slices.ContainsFunc(r.Segments(), func(s storage.SegmentInfo) bool {
		// Compaction may have changed the size between the choice of the segment and the damage.
		return s.Sealed && s.BaseOffset == f.segment.BaseOffset && (s.Size == f.segment.Size || f.suffix == logSuffix)
	}) && f.unchanged()) {
		return errors.Join(fmt.Errorf("%v is still damaged: %v", f, f.defect), r.Err)
	}
	return nil
}
