package upsert

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
)

// History is the state that upsert runs pass on to each other: facts about a topic that its table's rows do not show.
// It describes the log, so it stays valid if a commit fails or is rolled back. Its JSON encoding is persisted.
type History struct {
	Tables map[string]*sourceTable `json:"tables,omitempty"` // the tables of the source database, by connect.Event.Source
	Holes  map[int32]hole          `json:"holes,omitempty"`
	// Moves holds the offsets of recent primary key changes whose events omitted unchanged large values, by
	// connect.Event.LSN.
	Moves map[int64]int64 `json:"moves,omitempty"`
	// Removals encodes the most recently deleted keys: the hash, partition and timestamp of each.
	Removals []byte `json:"removals,omitempty"`
	// Forgotten is the timestamp of the newest entry that ForgetKeys has dropped from Removals, or 0.
	Forgotten int64 `json:"forgotten,omitempty"`
	// NewFields accumulates Options.NewFields across runs. Rows written before the History began are known to lack these
	// fields.
	NewFields []string `json:"new_fields,omitempty"`
	// When each source table name (connect.Event.Source) was in use.
	Names map[string]sourceName `json:"names,omitempty"`
	// Scattered is true once any key has been seen in more than one partition. A deleted key that is no longer in Removals
	// could then be brought back by an older record.
	Scattered bool `json:"scattered,omitempty"`
	// KeyFields lists the field names seen in record keys, by connect.Event.Source.
	KeyFields map[string][]string `json:"key_fields,omitempty"`
	// Rekeyed lists the records whose keys had a new field instead of an earlier one. KeyFields limits their number.
	Rekeyed []place `json:"rekeyed,omitempty"`
}

// writable returns a copy of h with its own non-nil maps. The sourceTable values are shared with h.
func (h *History) writable() History {
	w := History{
		Tables: map[string]*sourceTable{}, Holes: map[int32]hole{}, Moves: map[int64]int64{}, Names: map[string]sourceName{},
		Removals: h.Removals, NewFields: slices.Clone(h.NewFields), Scattered: h.Scattered,
		KeyFields: map[string][]string{}, Forgotten: h.Forgotten, Rekeyed: slices.Clone(h.Rekeyed),
	}
	maps.Copy(w.KeyFields, h.KeyFields)
	maps.Copy(w.Names, h.Names)
	maps.Copy(w.Tables, h.Tables)
	maps.Copy(w.Holes, h.Holes)
	maps.Copy(w.Moves, h.Moves)
	return w
}

// ForgetKeys drops everything that is derived from keys, as an erasure requires.
func (h *History) ForgetKeys() {
	h.Forgotten = max(h.Forgotten, parseRemovals(h.Removals).newest)
	h.Removals, h.Scattered, h.KeyFields = nil, false, nil
}

// IsValid reports whether a decoded History can be used.
func (h *History) IsValid() bool {
	for _, t := range h.Tables {
		if t == nil || slices.Contains(slices.Collect(maps.Values(t.Fields)), nil) {
			return false
		}
	}
	return len(h.Removals)%removalBytes == 0
}

const (
	// maxRemovals limits History.Removals to about 1 MiB, which each run reads and writes.
	maxRemovals  = 32_768
	hashBytes    = 16
	removalBytes = hashBytes + 4 + 8
)

type keyHash [hashBytes]byte

func hashOf(key []byte) keyHash {
	sum := sha256.Sum256(key)
	return keyHash(sum[:hashBytes])
}

// removals is the set of recently deleted keys. It keeps a key from reappearing when a later run reads an older record
// of it from another partition.
type removals struct {
	byKey  map[keyHash]place
	newest int64 // the timestamp of the newest removal
	oldest int64
	full   bool // maxRemovals was reached, so removals before oldest may have been forgotten
}

func parseRemovals(stored []byte) removals {
	r := removals{byKey: make(map[keyHash]place, len(stored)/removalBytes), full: len(stored) >= maxRemovals*removalBytes}
	for ; len(stored) >= removalBytes; stored = stored[removalBytes:] {
		p := place{
			Partition: int32(binary.BigEndian.Uint32(stored[hashBytes:])),
			Timestamp: int64(binary.BigEndian.Uint64(stored[hashBytes+4:])),
		}
		r.byKey[keyHash(stored)], r.newest, r.oldest = p, max(r.newest, p.Timestamp), p.Timestamp
	}
	return r
}

// overrule reports whether r holds a deletion of k's current key that is newer than the key's newest version in this
// run.
func (r *removals) overrule(k *keys) bool {
	if len(r.byKey) == 0 || k.last[0].Timestamp >= r.newest {
		return false
	}
	// An earlier run may have compared the key under other names.
	return slices.ContainsFunc(append(k.attempt.identity.names.Spellings(k.key), k.key), func(key []byte) bool {
		p, removed := r.byKey[hashOf(key)]
		return removed && !k.replaces(p)
	})
}

// mayLack reports whether a deletion newer than the record at p may be missing from r, because of maxRemovals or an
// erasure.
func (r *removals) mayLack(p place, h *History) bool {
	return r.full && p.Timestamp < r.oldest || h.Forgotten != 0 && p.Timestamp < h.Forgotten
}

func (r *removals) add(key []byte, p place) {
	r.byKey[hashOf(key)] = p
	if len(r.byKey) == 2*maxRemovals {
		r.byKey = parseRemovals(r.encode()).byKey
	}
}

// encode returns the newest maxRemovals deletions, newest first, in the format of History.Removals.
func (r *removals) encode() (stored []byte) {
	type removal struct {
		hash keyHash
		place
	}
	list := make([]removal, 0, len(r.byKey))
	for hash, p := range r.byKey {
		list = append(list, removal{hash, p})
	}
	slices.SortFunc(list, func(a, b removal) int {
		return cmp.Or(cmp.Compare(b.Timestamp, a.Timestamp), slices.Compare(a.hash[:], b.hash[:]))
	})
	for _, e := range list[:min(len(list), maxRemovals)] {
		stored = binary.BigEndian.AppendUint32(append(stored, e.hash[:]...), uint32(e.Partition))
		stored = binary.BigEndian.AppendUint64(stored, uint64(e.Timestamp))
	}
	return stored
}
