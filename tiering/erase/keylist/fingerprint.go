package keylist

import (
	"encoding/binary"
	"math"
	"slices"
)

// A table can have rows of several records at one offset: of an earlier topic, or of records that the log has lost. The
// aliases of a list of offsets are therefore fingerprints of the records that the log had at those offsets.

// fingerprint returns 64 bits of a hash of a record's position, and 32 bits each of hashes of its timestamp and key.
func (l *List) fingerprint(partition int32, offset, timestampMs int64, key []byte) entry {
	position := binary.BigEndian.AppendUint32(make([]byte, 0, 20), uint32(partition))
	position = binary.BigEndian.AppendUint64(position, uint64(offset))
	timestamp := l.hash(binary.BigEndian.AppendUint64(position, uint64(timestampMs)))
	return entry{l.hash(position).high, timestamp.high>>32<<32 | l.hash(key).high>>32}
}

// Fingerprinted returns a copy of a list of offsets, with a fingerprint of each record that visit passes to add. It
// also returns the error of visit.
func (l *List) Fingerprinted(visit func(add func(partition int32, offset, timestampMs int64, key []byte)) error) (
	*List, error,
) {
	next := *l
	next.aliases = nil
	err := visit(func(partition int32, offset, timestampMs int64, key []byte) {
		next.aliases = append(next.aliases, l.fingerprint(partition, offset, timestampMs, key))
	})
	slices.SortFunc(next.aliases, compare)
	next.aliases = slices.Compact(next.aliases)
	return &next, err
}

// stored returns the list's fingerprint for the position of wanted.
func (l *List) stored(wanted entry) (entry, bool) {
	at, _ := slices.BinarySearchFunc(l.aliases, entry{high: wanted.high}, compare)
	if !l.byOffset || at == len(l.aliases) || l.aliases[at].high != wanted.high {
		return entry{}, false
	}
	return l.aliases[at], true
}

// IsOther reports whether the list has the fingerprint of a different record at a position. A negative timestamp and an
// empty key count as unknown, and are not compared.
func (l *List) IsOther(partition int32, offset, timestampMs int64, key []byte) bool {
	given := l.fingerprint(partition, offset, timestampMs, key)
	listed, found := l.stored(given)
	differing := listed.low ^ given.low
	return found && (timestampMs >= 0 && differing>>32 != 0 || len(key) > 0 && uint32(differing) != 0)
}

// WithoutFingerprint returns the first listed position that has no fingerprint, if there is one.
func (l *List) WithoutFingerprint() (partition int32, offset int64, found bool) {
	for _, e := range l.entries {
		if _, has := l.stored(l.fingerprint(int32(e.high), int64(e.low), 0, nil)); !has {
			return int32(e.high), int64(e.low), true
		}
	}
	return 0, 0, false
}

// LastPartition returns the highest partition in a list of offsets.
func (l *List) LastPartition() int32 { return int32(l.entries[len(l.entries)-1].high) }

// Span returns the smallest range [from, to) that contains the listed offsets of a partition.
func (l *List) Span(partition int32) (from, to int64) {
	first, _ := slices.BinarySearchFunc(l.entries, entry{high: uint64(partition)}, compare)
	end, _ := slices.BinarySearchFunc(l.entries, entry{high: uint64(partition) + 1}, compare)
	if first == end {
		return 0, 0
	}
	return int64(l.entries[first].low), int64(min(l.entries[end-1].low, math.MaxInt64-1)) + 1
}
