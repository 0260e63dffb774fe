package upsert

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/firnlog/firn/table/spill"
)

// keys iterates over the distinct record keys of a run, in sorted order.
type keys struct {
	key []byte
	// last holds the key's last version in each partition, newest first. It is empty if the key was only passed to
	// Changes.Witness.
	last []version
	// witnesses holds, for each partition, the key's last record that was passed to Changes.Witness.
	witnesses []place

	attempt *attempt
	cursor  *spill.Cursor
	more    bool // true if the cursor is at the first entry of another key
	spare   version
	failure error
}

func (a *attempt) keys(ctx context.Context) (*keys, error) {
	cursor, err := a.sorted.Open(ctx)
	if err != nil {
		return nil, err
	}
	return &keys{attempt: a, cursor: cursor, more: cursor.Next()}, nil
}

func (k *keys) err() error { return cmp.Or(k.failure, k.cursor.Err()) }

// next moves to the next key. It reports false at the end and after an error.
func (k *keys) next() bool {
	if !k.more {
		return false
	}
	a := k.attempt
	k.key, k.last, k.witnesses = append(k.key[:0], k.cursor.Key...), k.last[:0], k.witnesses[:0]
	for ; k.more && bytes.Equal(k.cursor.Key, k.key); k.more = k.cursor.Next() {
		v, n := &k.spare, len(k.last)
		a.load(v, k.cursor.Value)
		if v.origin == witness {
			k.witnesses = slices.DeleteFunc(k.witnesses, func(p place) bool { return p.Partition == v.Partition })
			k.witnesses = append(k.witnesses, v.place)
			continue
		}
		if k.failure = a.donors.complete(&a.layout, v); k.failure != nil {
			return false
		}
		if n > 0 && k.last[n-1].Partition == v.Partition {
			v.inherit(&a.layout, &k.last[n-1], false)
		} else {
			k.last = slices.Grow(k.last, 1)[:n+1] // reuses the buffers of an earlier key
		}
		latest := &k.last[len(k.last)-1]
		*latest, *v = *v, *latest
	}
	slices.SortFunc(k.last, func(a, b version) int {
		return cmp.Or(b.compareTime(a.place), cmp.Compare(b.Partition, a.Partition))
	})
	for i := 1; i < len(k.last); i++ {
		k.last[0].inherit(&a.layout, &k.last[i], true)
	}
	if len(k.last) > 0 && a.hasVanished(k.last[0].place, k.witnesses) {
		k.last[0].remove()
	}
	return true
}

// load decodes an entry of c.sorted into v, and applies any later TRUNCATE or ALTER TABLE of its source table.
func (c *Changes) load(v *version, entry []byte) {
	v.decode(entry)
	if !c.compacted {
		v.holeEnd = 0
	}
	if len(v.row) == 0 {
		return
	}
	if o := &c.origins.list[v.origin]; isTruncated(o.truncations, v.place) {
		v.remove()
	} else {
		c.alter(v, o.alterations)
	}
}

func (k *keys) changesIn(partition int32) bool {
	return slices.ContainsFunc(k.last, func(v version) bool { return v.Partition == partition })
}

// replaces reports whether the current key's changes supersede the record at old, from an earlier run. They do if one
// is in the same partition, or if the newest has at least old's timestamp.
func (k *keys) replaces(old place) bool {
	return len(k.last) > 0 && old.Timestamp <= k.last[0].Timestamp || k.changesIn(old.Partition)
}
