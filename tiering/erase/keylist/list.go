package keylist

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	// MaxEntries is the maximum number of keys or offsets in a List. Each takes about 20 bytes of memory.
	MaxEntries = 2_000_000
	saltBytes  = 16
)

// entry is the first 128 bits of a key's salted SHA-256, or a partition and an offset.
type entry struct{ high, low uint64 }

func compare(a, b entry) int {
	if a.high != b.high {
		return cmp.Compare(a.high, b.high)
	}
	return cmp.Compare(a.low, b.low)
}

// List is an immutable set of keys, offsets or values.
type List struct {
	byOffset bool
	content  *content // nil for keys and offsets
	salt     [saltBytes]byte
	entries  []entry // sorted and distinct
	aliases  []entry // hashes of the keys as an exported table stores them, or fingerprints; sorted and distinct
	starts   []int32 // for each prefix high>>shift, the index of the first entry with that prefix or a higher one
	shift    int     // chosen so that each prefix has about one entry
	// Number of text keys that start or end with a space, quote, separator or invisible character; not serialized.
	padded int
}

// Len returns the number of distinct keys or offsets.
func (l *List) Len() int { return len(l.entries) }

// ByOffset reports whether the list has offsets instead of keys.
func (l *List) ByOffset() bool { return l.byOffset }

func (l *List) index() {
	l.shift = bits.LeadingZeros64(uint64(len(l.entries)))
	l.starts = make([]int32, 1<<(64-l.shift)+1)
	for _, e := range l.entries {
		l.starts[e.high>>l.shift+1]++
	}
	for i := 1; i < len(l.starts); i++ {
		l.starts[i] += l.starts[i-1]
	}
}

func (l *List) hash(key []byte) entry {
	var buffer [256]byte
	return hashSalted(append(append(buffer[:0], l.salt[:]...), key...))
}

// hashSalted hashes a key that follows the salt.
func hashSalted(salted []byte) entry {
	sum := sha256.Sum256(salted)
	return entry{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

// Find returns the index, below Len, of the entry that matches a record. A null key never matches a list of keys. A
// list of values needs a Matcher instead.
func (l *List) Find(partition int32, offset int64, key []byte) (int, bool) {
	wanted := entry{uint64(partition), uint64(offset)}
	if !l.byOffset {
		if key == nil || l.content != nil {
			return 0, false
		}
		wanted = l.hash(key)
	}
	return l.search(wanted)
}

func (l *List) search(wanted entry) (int, bool) {
	prefix := wanted.high >> l.shift
	at, found := slices.BinarySearchFunc(l.entries[l.starts[prefix]:l.starts[prefix+1]], wanted, compare)
	return int(l.starts[prefix]) + at, found
}

// MayMatch reports whether the list may match a record in the offset range [from, to) of a partition. It is always true
// for a list of keys.
func (l *List) MayMatch(partition int32, from, to int64) bool {
	if !l.byOffset {
		return true
	}
	at, _ := slices.BinarySearchFunc(l.entries, entry{uint64(partition), uint64(from)}, compare)
	return at < len(l.entries) && compare(l.entries[at], entry{uint64(partition), uint64(to)}) < 0
}

// HasAlias reports whether key is an alternative form of a listed key, as returned by the Alias function passed to
// Read.
func (l *List) HasAlias(key []byte) bool {
	_, found := slices.BinarySearchFunc(l.aliases, l.hash(key), compare)
	return found && key != nil && !l.byOffset
}
