package erase

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/rewrite"
)

// In a compacted topic, erasing the newest record of a key would make the value before it current again. An erasure by
// offset or by terms may therefore take a key's newest record only together with all its older values. That includes
// aborted and hidden ones, and those behind a tombstone, which another erasure may take. Older values need no check.

// maxRevivals limits the keys that a refusal describes.
const maxRevivals = 5

// ErrRevival means that an erasure would make an older value current again.
var ErrRevival = errors.New("the erasure would make older values current again in this compacted topic")

// versions is what a partition has of a key with a listed record.
type versions struct {
	listed     int64 // the offset of the newest listed record
	older      int64 // the offset of the newest unlisted value before it, or −1
	superseded bool  // a committed record follows listed
}

// revivals finds the keys of one partition whose older values an erasure would make current.
type revivals struct {
	*finder
	keys    map[[16]byte]*versions       // by the key's hash
	pending map[int64]map[*versions]bool // by producer id, the keys that its open transaction supersedes
	records record.Iterator
}

// needsRevivalCheck reports whether checkRevivals applies to an erasure.
func (r *Eraser) needsRevivalCheck(img *image.Image, topic kafka.TopicID, list *keylist.List) bool {
	return !list.ByKey() && r.isCompacted(img, topic)
}

// checkRevivals reads the partitions with listed offsets up to ends, one at a time. It returns ErrRevival if the
// erasure would make an older value current. The caller holds r.counting.
func (r *Eraser) checkRevivals(ctx context.Context, topic kafka.TopicID, list *keylist.List,
	ends []image.ErasedPartition,
) error {
	var examples []string
	count := 0
	for i, covered := range ends {
		if !list.MayMatch(int32(i), 0, covered.End) {
			continue
		}
		t := &target{list: list, partition: int32(i), covered: covered, heavy: r.options.Heavy}
		v := &revivals{finder: t.finder(), keys: map[[16]byte]*versions{}, pending: map[int64]map[*versions]bool{}}
		err := r.walk(ctx, topic, *v.target, v.mayBeIn, v.collect)
		if err == nil && len(v.keys) > 0 {
			err = r.walk(ctx, topic, *v.target, func(*manifest.Tree, command.SegmentEntry) bool { return true }, v.compare)
		}
		if err != nil {
			return fmt.Errorf("look for older values in partition %d: %w", i, err)
		}
		first := versions{listed: math.MaxInt64}
		for _, key := range v.keys {
			if key.older >= 0 && !key.superseded {
				count++
				if key.listed < first.listed {
					first = *key
				}
			}
		}
		if first.listed < math.MaxInt64 && len(examples) < maxRevivals {
			examples = append(examples, fmt.Sprintf("%d:%d instead of %[1]d:%[3]d", i, first.older, first.listed))
		}
	}
	if count == 0 {
		return nil
	}
	advice := "erase by key, "
	if list.ByOffset() {
		advice += "list the older records too, "
	}
	return fmt.Errorf("%w, for %s, such as %s: %sor first produce a new value or tombstone for each key", ErrRevival,
		human.Count(count, "key"), strings.Join(examples, ", "), advice)
}

// walk visits the batches of t.covered in order, and each only once. It skips the remote segments that are not wanted.
func (r *Eraser) walk(ctx context.Context, topic kafka.TopicID, t target,
	wanted func(*manifest.Tree, command.SegmentEntry) bool, visit func(record.Batch) error,
) (err error) {
	once := func(batch record.Batch) error {
		if batch.NextOffset() <= t.covered.Next || batch.BaseOffset() >= t.covered.End {
			return nil
		}
		err := visit(batch)
		if err == nil {
			t.covered.Next = batch.NextOffset()
		}
		return err
	}
	remote := func(tree *manifest.Tree, entries []command.SegmentEntry) error {
		for _, entry := range entries {
			if wanted(tree, entry) {
				if err := r.confirmDamage(ctx, tree, entry, r.options.Rewriter.Scan(ctx, stored(tree, entry), once)); err != nil {
					return err
				}
			}
			t.covered.Next = max(t.covered.Next, entry.EndOffset)
		}
		return nil
	}
	local := func(batches []byte) error {
		next, err := t.visitLocal(batches, once)
		if err == nil {
			t.covered.Next = next
		}
		return err
	}
	for room := rewrite.NewRoom(shares); t.covered.Next < t.covered.End && err == nil; {
		err = retry.Do(ctx, untilFinal(), func() error { return r.readNext(ctx, room, topic, &t, remote, local) })
	}
	return err
}

// each calls see for each record of a batch that has a key and that the erasure covers.
func (v *revivals) each(batch record.Batch, see func(r *record.Record, offset int64, listed bool)) error {
	if !v.covers(batch) {
		return nil
	}
	v.heavy.Yield()
	_ = v.records.Reset(batch) // records.Err returns the error
	for v.records.Next() {
		if r := v.records.Record(); r.Key != nil {
			see(r, batch.BaseOffset()+int64(r.OffsetDelta), v.erases(batch, r))
		}
	}
	return cmp.Or(v.err, asDamage(batch, v.records.Err()))
}

func hashOf(key []byte) [16]byte {
	sum := sha256.Sum256(key)
	return [16]byte(sum[:16])
}

// collect is the first pass, which finds the keys of the listed records.
func (v *revivals) collect(batch record.Batch) error {
	err := v.each(batch, func(r *record.Record, offset int64, listed bool) {
		if listed && len(v.keys) <= keylist.MaxEntries {
			v.keys[hashOf(r.Key)] = &versions{listed: offset, older: -1}
		}
	})
	if len(v.keys) > keylist.MaxEntries {
		return refuse("the records have more than %d keys: split the file, or erase by key", keylist.MaxEntries)
	}
	return err
}

// compare is the second pass, which finds the other records of those keys.
func (v *revivals) compare(batch record.Batch) error {
	producer := batch.ProducerID()
	if batch.IsControl() && batch.Count() > 0 {
		marker, ends, err := batch.EndMarker()
		if ends {
			for key := range v.pending[producer] {
				key.superseded = key.superseded || marker.Type == record.Commit
			}
			delete(v.pending, producer)
		}
		return asDamage(batch, err)
	}
	return v.each(batch, func(r *record.Record, offset int64, listed bool) {
		switch key := v.keys[hashOf(r.Key)]; {
		case key == nil || listed:
		case offset < key.listed:
			if r.Value != nil {
				key.older = offset
			}
		case !batch.IsTransactional():
			key.superseded = true
		case v.pending[producer] == nil:
			v.pending[producer] = map[*versions]bool{key: true}
		default:
			v.pending[producer][key] = true
		}
	})
}
