package compaction

import (
	"hash/maphash"
	"math/bits"
	"unsafe"
)

// keyMap maps key hashes to their latest offsets in bounded memory. Keys with the same 128-bit hash would be treated as
// one key. Random seeds prevent deliberate collisions, and accidental ones are negligible.
//
// It is an open-addressing table sorted by hash, so a lookup of a missing key, the common case, stops early.
type keyMap struct {
	maxSlots   int64  // capacity allowed by the memory limit
	used       []slot // the table for this pass, including the overflow area at its end
	home       uint64 // number of slots that a hash can map to; used[home:] is the overflow area
	loadFactor float64
	limit      int // maximum number of keys
	keys       int
	seeds      [2]maphash.Seed
	touched    int64
}

// slot is a keyMap entry: a key's hash and its latest offset plus one. An offset field of zero marks a free slot.
type slot struct {
	hash   keyHash
	offset int64
}

const (
	slotBytes = int64(unsafe.Sizeof(slot{}))
	// tailSlots is the maximum size of the overflow area at the end of the table, which lets probing run past the last
	// hashed slot without wrapping around. In the rare case that an insertion finds no free slot before the end, the map
	// counts as full.
	tailSlots = 1 << 12
	// minRecordBytes is a lower bound on the size of an uncompressed record with a key. It is used to estimate the number
	// of keys from a size.
	minRecordBytes = 8
)

func newKeyMap(bufferBytes int64, loadFactor float64) *keyMap {
	return &keyMap{
		maxSlots: max(2, bufferBytes/slotBytes), loadFactor: loadFactor,
		seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
	}
}

// maxKeys is a key count large enough to make reset use all the memory.
const maxKeys = 1 << 40

// reset empties the map, and must be called before the first put. It sizes the table for expectedKeys, so that a small
// log avoids the allocation, clearing and cache misses of a large table.
func (m *keyMap) reset(expectedKeys int64) {
	want := min(int64(float64(expectedKeys)/m.loadFactor)+tailSlots+1, m.maxSlots)
	if want > int64(cap(m.used)) {
		m.used = make([]slot, want)
	} else {
		m.used = m.used[:want]
		clear(m.used)
	}
	m.home = uint64(len(m.used) - min(tailSlots, len(m.used)/2))
	m.limit = max(1, int(float64(m.home)*m.loadFactor))
	m.keys = 0
}

// hasMore reports whether the memory limit allows reset to make the table larger than it is now.
func (m *keyMap) hasMore() bool { return int64(len(m.used)) < m.maxSlots }

// keyHash is the 128-bit hash of a key.
type keyHash [2]uint64

func (m *keyMap) hash(key []byte) keyHash {
	return keyHash{maphash.Bytes(m.seeds[0], key), maphash.Bytes(m.seeds[1], key)}
}

func (m *keyMap) homeOf(hash keyHash) int {
	home, _ := bits.Mul64(hash[0], m.home)
	return int(home)
}

// touch prefetches the slots of some hashes into the CPU cache. The loads are independent, so their cache misses
// overlap, unlike those of consecutive lookups.
func (m *keyMap) touch(hashes []keyHash) {
	sum := int64(0)
	for _, hash := range hashes {
		sum += m.used[m.homeOf(hash)].offset
	}
	m.touched = sum // keeps the compiler from removing the loads
}

// find returns the index of the slot with a hash, or the index at which to insert it.
func (m *keyMap) find(hash keyHash) (at int, found bool) {
	for at = m.homeOf(hash); at < len(m.used); at++ {
		s := &m.used[at]
		switch {
		case s.offset == 0 || s.hash[0] > hash[0]:
			return at, false
		case s.hash == hash:
			return at, true
		}
	}
	return at, false
}

// put records the offset of a key. Offsets must increase. It returns false if the key is new and the map is full.
func (m *keyMap) put(hash keyHash, offset int64) bool {
	at, found := m.find(hash)
	if found {
		m.used[at].offset = offset + 1
		return true
	}
	if m.keys == m.limit {
		return false
	}
	free := at
	for free < len(m.used) && m.used[free].offset != 0 {
		free++
	}
	if free == len(m.used) {
		return false
	}
	copy(m.used[at+1:free+1], m.used[at:free])
	m.used[at] = slot{hash: hash, offset: offset + 1}
	m.keys++
	return true
}

// last returns the latest offset of the key with the given hash, or −1 if the key is not in the map.
func (m *keyMap) last(hash keyHash) int64 {
	if at, found := m.find(hash); found {
		return m.used[at].offset - 1
	}
	return -1
}

// load returns the fraction of the map's memory limit that its keys occupy, from 0 to 1.
func (m *keyMap) load() float64 { return float64(m.keys) / float64(m.maxSlots) }
