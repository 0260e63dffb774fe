package vfs

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
)

// sectorSize is the unit that a disk writes atomically. A torn block mixes old and new sectors.
const sectorSize = 512

// CrashClone returns a new file system in a state that a power loss at this instant could leave, without open files or
// locks. m is unchanged. Synced data is kept, and rng decides the fate of the rest.
//
// Each block written since its file's last sync is kept, lost, or torn (only some sectors are kept). A file that grew
// has any length from the old to the new one, and a truncation may or may not survive. Each directory keeps a prefix of
// the changes since its last SyncDir. A rename between two directories takes effect in both or in neither, unless one
// of them has been synced since.
//
// The same history and seed produce the same clone. The loss ranges from almost none of the unsynced changes to all of
// them.
func (m *Mem) CrashClone(rng *rand.Rand) *Mem {
	chances := []float64{0, 0.1, 0.5, 0.9, 1}
	return m.clone(&dice{
		rng:       rng,
		keepData:  chances[rng.IntN(len(chances))],
		keepEntry: chances[rng.IntN(len(chances))],
	})
}

// CrashCloneStrict is like CrashClone, but loses everything that was not synced.
func (m *Mem) CrashCloneStrict() *Mem { return m.clone(&dice{}) }

// KillClone returns a copy of the file system as a process crash without a power loss would leave it: only open files
// and locks are lost. The copy's data counts as synced, except for blocks whose sync had failed.
func (m *Mem) KillClone() *Mem { return m.clone(&dice{keepData: 1, keepEntry: 1}) }

// dice decides which unsynced changes survive a crash. Without rng, the probabilities are 0 or 1, and nothing is torn.
type dice struct {
	rng                 *rand.Rand
	keepData, keepEntry float64
}

// keepsCache reports whether only the process dies, so that the page cache keeps even the data of failed syncs.
func (d *dice) keepsCache() bool { return d.rng == nil && d.keepData == 1 }

type fate int

const (
	kept fate = iota
	lost
	torn
)

func (d *dice) forData() fate {
	if d.rng != nil && d.rng.IntN(8) == 0 {
		return torn
	}
	return d.decide(d.keepData)
}

func (d *dice) forEntry() fate { return d.decide(d.keepEntry) }

func (d *dice) decide(keep float64) fate {
	if keep == 1 || keep > 0 && d.rng.Float64() < keep {
		return kept
	}
	return lost
}

func (m *Mem) clone(d *dice) *Mem {
	m.mu.RLock()
	defer m.mu.RUnlock()
	c := &cloner{
		dice:  d,
		keeps: decideEntries(pendingBelow(m.root), d),
		nodes: map[*inode]*inode{},
		into:  &Mem{capacity: m.capacity},
	}
	c.into.root = c.folder(m.root)
	return c.into
}

// pendingBelow returns, in order, the unsynced entry changes of all directories that may exist after a crash.
func pendingBelow(root *folder) []*entryOp {
	ops := map[*entryOp]bool{}
	seen := map[*folder]bool{}
	var visit func(f *folder)
	visit = func(f *folder) {
		if f == nil || seen[f] {
			return
		}
		seen[f] = true
		for _, node := range f.durable {
			visit(node.folder)
		}
		for _, op := range f.pending {
			ops[op] = true
			visit(op.node.folder)
		}
	}
	visit(root)
	byNumber := func(a, b *entryOp) int { return cmp.Compare(a.number, b.number) }
	return slices.SortedFunc(maps.Keys(ops), byNumber)
}

// decideEntries chooses which unsynced directory changes survive a crash. A directory that loses one change also loses
// all later ones.
func decideEntries(ops []*entryOp, d *dice) map[*entryOp]bool {
	keeps := map[*entryOp]bool{}
	ended := map[*folder]bool{}
	for _, op := range ops {
		folders := op.undecided()
		if !slices.ContainsFunc(folders, func(f *folder) bool { return ended[f] }) && d.forEntry() == kept {
			keeps[op] = true
			continue
		}
		for _, f := range folders {
			ended[f] = true
		}
	}
	return keeps
}

// cloner copies the part of the directory tree that survives a crash. It visits entries in name order, so that the
// random choices are reproducible.
type cloner struct {
	dice  *dice
	keeps map[*entryOp]bool
	nodes map[*inode]*inode // maps originals to copies, so that an inode with two names is copied once
	into  *Mem
}

func (c *cloner) folder(f *folder) *folder {
	survivors := maps.Clone(f.durable)
	for _, op := range f.pending {
		if c.keeps[op] {
			op.applyTo(f, survivors)
		}
	}
	out := newFolder()
	for _, name := range slices.Sorted(maps.Keys(survivors)) {
		out.entries[name] = c.node(survivors[name])
	}
	out.durable = maps.Clone(out.entries)
	return out
}

func (c *cloner) node(node *inode) *inode {
	if out := c.nodes[node]; out != nil {
		return out
	}
	out := &inode{}
	c.nodes[node] = out
	if node.folder != nil {
		out.folder = c.folder(node.folder)
		return out
	}
	out.content = &content{data: node.content.afterCrash(c.dice), modified: node.content.modified}
	if c.dice.keepsCache() {
		out.content.lost = maps.Clone(node.content.lost)
	}
	out.content.sync()
	c.into.used += out.content.durableSize
	return out
}

// afterCrash returns the content that survives a crash.
func (c *content) afterCrash(d *dice) []byte {
	wasCut := c.lowestSize < c.durableSize
	cutKept := wasCut && d.forData() != lost
	data := make([]byte, c.sizeAfterCrash(d, wasCut, cutKept))
	copy(data, c.data)
	for _, block := range slices.Sorted(maps.Keys(c.saved)) {
		position := block * blockSize
		var before, after [blockSize]byte
		copy(before[:], c.saved[block])
		if position < int64(len(c.data)) {
			copy(after[:], c.data[position:])
		}
		// If the truncation survives, the old bytes beyond it are gone. If not, later writes beyond it are lost too.
		if above := max(0, c.lowestSize-position); wasCut && above < blockSize {
			if cutKept {
				clear(before[above:])
			} else {
				copy(after[above:], before[above:])
			}
		}
		mixed := d.mix(&before, &after)
		if position < int64(len(data)) {
			copy(data[position:], mixed[:])
		}
	}
	if d.keepsCache() {
		return data
	}
	for block, before := range c.lost {
		var whole [blockSize]byte
		copy(whole[:], before)
		if position := block * blockSize; position < int64(len(data)) {
			copy(data[position:], whole[:])
		}
	}
	return data
}

func (c *content) sizeAfterCrash(d *dice, wasCut, cutKept bool) int64 {
	if wasCut && !cutKept {
		return c.durableSize // the truncation is lost, and so is any growth after it
	}
	least, most := c.lowestSize, int64(len(c.data))
	if least == most {
		return most
	}
	switch d.forData() {
	case kept:
		return most
	case torn:
		return least + d.rng.Int64N(most-least)
	default:
		return least
	}
}

// mix returns the content of one block after a crash: before (the synced version), after (the unsynced version), or a
// random mix of their sectors.
func (d *dice) mix(before, after *[blockSize]byte) *[blockSize]byte {
	switch d.forData() {
	case kept:
		return after
	case torn:
		mixed := *before
		for sector := 0; sector < blockSize; sector += sectorSize {
			if d.rng.IntN(2) == 0 {
				copy(mixed[sector:sector+sectorSize], after[sector:])
			}
		}
		return &mixed
	default:
		return before
	}
}
