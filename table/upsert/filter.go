package upsert

import "hash/maphash"

const (
	// keysPerWord is the number of keys per 64-bit word of the Bloom filter, for a false positive rate under 1%.
	keysPerWord = 4
	// maxFilterWords limits the filter to 16 MiB. Beyond that, false positives cause extra sorting, but such a run is
	// large anyway.
	maxFilterWords = 2 << 20
)

// filter is a Bloom filter of keys, with all bits of a key in one word.
type filter struct {
	seed  maphash.Seed
	words []uint64
}

func newFilter(keys int64) filter {
	return filter{maphash.MakeSeed(), make([]uint64, min(keys/keysPerWord+1, maxFilterWords))}
}

func (f filter) locate(key []byte) (word *uint64, bits uint64) {
	h := maphash.Bytes(f.seed, key)
	return &f.words[(h>>32)*uint64(len(f.words))>>32], 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63) | 1<<(h>>18&63)
}

func (f filter) add(key []byte) {
	word, bits := f.locate(key)
	*word |= bits
}

func (f filter) mayHave(key []byte) bool {
	word, bits := f.locate(key)
	return *word&bits == bits
}
