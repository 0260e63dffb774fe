package erase

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/manifest"
)

// versions is what a partition has of a key with a listed record.
type versions struct {
	listed     int64 // the offset of the newest listed record
	shared     bool  // that record is shared, as keylist.Match defines it
	older      int64 // the offset of the newest unlisted value before it, or −1
	superseded bool  // a committed record follows listed
}

// keyHistory finds the versions of the keys of one partition.
type keyHistory struct {
	*finder
	keys    map[[16]byte]*versions       // by the key's hash
	pending map[int64]map[*versions]bool // by producer id, the keys that its open transaction supersedes
	records record.Iterator
}

// eachNewest visits the keys whose newest record the erasure takes, in no order within a partition. It reads the
// partitions with listed records up to x.ends, one at a time. The caller holds r.counting.
func (r *Eraser) eachNewest(ctx context.Context, x *Examined, visit func(partition int32, key versions)) error {
	for i, covered := range x.ends {
		if !x.List.MayMatch(int32(i), 0, covered.End) {
			continue
		}
		t := &target{list: x.List, partition: int32(i), covered: covered, heavy: r.options.Heavy}
		h := &keyHistory{finder: t.finder(), keys: map[[16]byte]*versions{}, pending: map[int64]map[*versions]bool{}}
		err := r.walk(ctx, x.topic.ID, *t, t.mayBeIn, h.collect)
		if err == nil && len(h.keys) > 0 {
			err = r.walk(ctx, x.topic.ID, *t, func(*manifest.Tree, command.SegmentEntry) bool { return true }, h.compare)
		}
		if err != nil {
			return fmt.Errorf("look for older values in partition %d: %w", i, err)
		}
		for _, key := range h.keys {
			if !key.superseded {
				visit(t.partition, *key)
			}
		}
	}
	return nil
}

// each calls see for each record of a batch that the erasure covers. erased is nil unless it takes the record.
func (h *keyHistory) each(batch record.Batch, see func(r *record.Record, offset int64, erased *keylist.Match)) error {
	if !h.covers(batch) {
		return nil
	}
	h.heavy.Yield()
	_ = h.records.Reset(batch) // records.Err returns the error
	for h.records.Next() {
		r := h.records.Record()
		m := h.find(batch, r)
		if m != nil && !m.Erase {
			m = nil
		}
		see(r, batch.BaseOffset()+int64(r.OffsetDelta), m)
	}
	return cmp.Or(h.err, asDamage(batch, h.records.Err()))
}

func hashOf(key []byte) [16]byte {
	sum := sha256.Sum256(key)
	return [16]byte(sum[:16])
}

// collect is the first pass, which finds the keys of the listed records.
func (h *keyHistory) collect(batch record.Batch) error {
	err := h.each(batch, func(r *record.Record, offset int64, erased *keylist.Match) {
		var id [16]byte
		switch {
		case erased == nil || len(h.keys) > keylist.MaxEntries:
			return
		case r.Key != nil:
			id = hashOf(r.Key)
		case erased.Shared: // without a key, nothing shows that a later event has replaced its row
			binary.BigEndian.PutUint64(id[:], uint64(offset))
		default:
			return
		}
		h.keys[id] = &versions{listed: offset, shared: erased.Shared, older: -1}
	})
	if len(h.keys) > keylist.MaxEntries {
		return refuse("the records have more than %d keys: split the file, or erase by key", keylist.MaxEntries)
	}
	return err
}

// compare is the second pass, which finds the other records of those keys.
func (h *keyHistory) compare(batch record.Batch) error {
	producer := batch.ProducerID()
	if batch.IsControl() && batch.Count() > 0 {
		marker, ends, err := batch.EndMarker()
		if ends {
			for key := range h.pending[producer] {
				key.superseded = key.superseded || marker.Type == record.Commit
			}
			delete(h.pending, producer)
		}
		return asDamage(batch, err)
	}
	return h.each(batch, func(r *record.Record, offset int64, erased *keylist.Match) {
		if r.Key == nil || erased != nil {
			return
		}
		switch key := h.keys[hashOf(r.Key)]; {
		case key == nil:
		case offset < key.listed:
			if r.Value != nil {
				key.older = offset
			}
		case !batch.IsTransactional():
			key.superseded = true
		case h.pending[producer] == nil:
			h.pending[producer] = map[*versions]bool{key: true}
		default:
			h.pending[producer][key] = true
		}
	})
}
