package image

import (
	"slices"
	"strings"
)

// hashed is an immutable hash trie with a fan-out of 16. Unlike tree, it has no prefix search and must sort to iterate,
// but a lookup takes only one memory load per level. The zero value is empty.
type hashed[V any] struct {
	entries []hashEntry[V] // in a leaf: sorted by key
	sieve   uint64         // a one-word Bloom filter of entries
	// In an inner node: the children, indexed by the next bits of the hash; at least one is non-empty.
	parts *[hashParts]hashed[V]
}

type hashEntry[V any] struct {
	key   Key
	value V
}

const (
	hashBits       = 4
	hashParts      = 1 << hashBits
	maxHashEntries = 16
)

// Key is a string with its hash, precomputed for repeated lookups.
type Key struct {
	hash uint64
	text string
}

// KeyOf returns the Key for text. The hash is FNV-1a with a final mixing step. It needs no random seed against hash
// flooding, because untrusted clients cannot add keys.
func KeyOf(text string) Key {
	const basis, prime, golden = 0xcbf29ce484222325, 0x100000001b3, 0x9e3779b97f4a7c15
	hash := uint64(basis)
	for i := range len(text) {
		hash = (hash ^ uint64(text[i])) * prime
	}
	hash *= golden
	return Key{hash ^ hash>>32, text}
}

func (k Key) bit() uint64 { return 1 << (k.hash >> 58) }

func hashedOf[V any](entries []hashEntry[V]) hashed[V] {
	h := hashed[V]{entries: entries}
	for _, entry := range entries {
		h.sieve |= entry.key.bit()
	}
	return h
}

func (h *hashed[V]) empty() bool { return h.parts == nil && len(h.entries) == 0 }

// get returns the value for key, or the zero value if key is absent.
func (h *hashed[V]) get(key Key) (value V) {
	for rest := key.hash; h.parts != nil; rest >>= hashBits {
		h = &h.parts[rest%hashParts]
	}
	if h.sieve&key.bit() == 0 {
		return value
	}
	for i := range h.entries {
		if entry := &h.entries[i]; entry.key == key {
			return entry.value
		}
	}
	return value
}

// each visits the values in the order of their keys, and stops and returns false as soon as visit does.
func (h *hashed[V]) each(visit func(V) bool) bool {
	all := h.entries
	if h.parts != nil {
		all = h.appendTo(nil)
		slices.SortFunc(all, hashEntry[V].compare)
	}
	return !slices.ContainsFunc(all, func(entry hashEntry[V]) bool { return !visit(entry.value) })
}

func (e hashEntry[V]) compare(other hashEntry[V]) int {
	return strings.Compare(e.key.text, other.key.text)
}

func (h *hashed[V]) appendTo(dst []hashEntry[V]) []hashEntry[V] {
	if h.parts == nil {
		return append(dst, h.entries...)
	}
	for _, part := range h.parts {
		dst = part.appendTo(dst)
	}
	return dst
}

// put returns a copy of h in which key maps to value, or is removed if keep is false.
func (h *hashed[V]) put(key string, value V, keep bool) hashed[V] {
	return h.putBelow(0, hashEntry[V]{KeyOf(key), value}, keep)
}

// putBelow implements put. bits is the number of hash bits consumed on the path to h.
func (h *hashed[V]) putBelow(bits int, entry hashEntry[V], keep bool) hashed[V] {
	if h.parts != nil {
		parts := *h.parts
		part := &parts[(entry.key.hash>>bits)%hashParts]
		*part = part.putBelow(bits+hashBits, entry, keep)
		if !slices.ContainsFunc(parts[:], func(one hashed[V]) bool { return !one.empty() }) {
			return hashed[V]{}
		}
		return hashed[V]{parts: &parts}
	}
	at, found := slices.BinarySearchFunc(h.entries, entry, hashEntry[V].compare)
	before, after := h.entries[:at], h.entries[at:]
	if found {
		after = after[1:]
	}
	if !keep {
		return hashedOf(slices.Concat(before, after))
	}
	entries := slices.Concat(before, []hashEntry[V]{entry}, after)
	if len(entries) <= maxHashEntries || bits >= 64 {
		return hashedOf(entries)
	}
	var parts [hashParts]hashed[V]
	for _, one := range entries {
		part := &parts[(one.key.hash>>bits)%hashParts]
		*part = hashedOf(append(part.entries, one))
	}
	return hashed[V]{parts: &parts}
}
