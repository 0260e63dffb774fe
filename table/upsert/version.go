package upsert

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/firnlog/firn/table/spill"
)

// place is the position of a record in the history of its topic.
type place struct {
	partition int32
	offset    int64
	timestamp int64 // Unix milliseconds
	processed int64 // see connect.Event; it orders records of the same millisecond
}

// compareTime orders records of different partitions.
func (p place) compareTime(other place) int {
	return cmp.Or(cmp.Compare(p.timestamp, other.timestamp), cmp.Compare(p.processed, other.processed))
}

// truncations has the last truncation of each partition.
type truncations map[int32]place

// remove reports whether a truncation follows a record of the run.
func (t truncations) remove(p place) bool {
	for _, last := range t {
		if last.partition == p.partition && last.offset > p.offset ||
			last.partition != p.partition && last.compareTime(p) > 0 {
			return true
		}
	}
	return false
}

// removeOld reports whether a truncation follows a row of the table.
func (t truncations) removeOld(p place) bool {
	for _, last := range t {
		if last.partition == p.partition || last.timestamp >= p.timestamp {
			return true
		}
	}
	return false
}

// version is the state of a key after a record.
type version struct {
	place
	unavailable []unchanged
	row         []byte // empty if the key is deleted
}

// unchanged is a field that has the value of an earlier record.
type unchanged struct {
	field  string
	found  bool
	source place // of that record, once it is found
}

func (v *version) append(dst []byte) []byte {
	for _, n := range [...]int64{int64(v.partition), v.offset, v.timestamp, v.processed, int64(len(v.unavailable))} {
		dst = binary.AppendVarint(dst, n)
	}
	for _, u := range v.unavailable {
		dst = appendBytes(dst, u.field)
	}
	return append(dst, v.row...)
}

// decode copies an entry into the version's own memory.
func (v *version) decode(e encoded) {
	v.place, v.unavailable = place{int32(e.number()), e.number(), e.number(), e.number()}, v.unavailable[:0]
	for range e.number() {
		v.unavailable = append(v.unavailable, unchanged{field: string(e.bytes())})
	}
	v.row = append(v.row[:0], e...)
}

// isIncomplete reports whether a field still needs an earlier value.
func (v *version) isIncomplete() bool {
	return slices.ContainsFunc(v.unavailable, func(u unchanged) bool { return !u.found })
}

// inherit takes the unavailable fields from an earlier version. After a deletion they keep the placeholder. A rival is
// of another partition, and also replaces values that were taken from older records than its own.
func (v *version) inherit(l *layout, earlier *version, rival bool) {
	var fields []string
	for i, u := range v.unavailable {
		theirs := unchanged{u.field, true, earlier.place}
		if at := slices.IndexFunc(earlier.unavailable, func(e unchanged) bool { return e.field == u.field }); at >= 0 {
			theirs = earlier.unavailable[at]
		}
		if theirs.found && (!u.found || rival && theirs.source.compareTime(u.source) > 0) {
			v.unavailable[i], fields = theirs, append(fields, u.field)
		}
	}
	if len(fields) > 0 && len(earlier.row) > 0 {
		v.row = l.combine(v.row, earlier.row, fields)
	}
}

// keys visits each changed key once, in order.
type keys struct {
	key []byte
	// last has the last version of each partition that has the key, the newest first.
	last []version

	changes *Changes
	cursor  *spill.Cursor
	more    bool // the cursor is at the first entry of the next key
	spare   version
}

func (c *Changes) keys(ctx context.Context) (*keys, error) {
	cursor, err := c.sorted.Open(ctx)
	if err != nil {
		return nil, err
	}
	return &keys{changes: c, cursor: cursor, more: cursor.Next()}, nil
}

// next moves to the next key. It reports false at the end and after an error of the cursor.
func (k *keys) next() bool {
	if !k.more {
		return false
	}
	k.key, k.last = append(k.key[:0], k.cursor.Key...), k.last[:0]
	for ; k.more && bytes.Equal(k.cursor.Key, k.key); k.more = k.cursor.Next() {
		v, n := &k.spare, len(k.last)
		if v.decode(k.cursor.Value); k.changes.truncations.remove(v.place) {
			v.row, v.unavailable = v.row[:0], v.unavailable[:0]
		}
		if n > 0 && k.last[n-1].partition == v.partition {
			v.inherit(&k.changes.layout, &k.last[n-1], false)
		} else {
			k.last = slices.Grow(k.last, 1)[:n+1] // with the memory of an earlier key
		}
		latest := &k.last[len(k.last)-1]
		*latest, *v = *v, *latest
	}
	slices.SortFunc(k.last, func(a, b version) int {
		return cmp.Or(b.compareTime(a.place), cmp.Compare(b.partition, a.partition))
	})
	for i := 1; i < len(k.last); i++ {
		k.last[0].inherit(&k.changes.layout, &k.last[i], true)
	}
	return true
}

// replaces reports whether the key's newest version is newer than a row of the table.
func (k *keys) replaces(old place) bool {
	return old.timestamp <= k.last[0].timestamp ||
		slices.ContainsFunc(k.last, func(v version) bool { return v.partition == old.partition })
}
