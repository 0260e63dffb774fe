//go:build integration

package simulation

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// logCopy is one copy of a partition's offsets [start, end): on the disk of a replica, or in the bucket. It is read
// without the Kafka protocol, so faults of the network or of the bucket do not affect it.
type logCopy struct {
	where      string
	start, end int64
	batches    []record.Batch
	aborted    []storage.AbortedTransaction
	// abortedWithin is aborted with each entry cut to its object, because readers apply it to no other.
	abortedWithin []storage.AbortedTransaction
}

func (c logCopy) String() string { return fmt.Sprintf("%s [%d, %d)", c.where, c.start, c.end) }

// add appends the batches of some data that reach past the start of the copy.
func (c *logCopy) add(data []byte) error {
	for len(data) > 0 {
		batch, rest, err := record.Next(data)
		if err == nil {
			err = batch.VerifyCRC()
		}
		if err != nil {
			return fmt.Errorf("%v is corrupt: %w", c, err)
		}
		data = rest
		if batch.NextOffset() > c.start {
			c.batches = append(c.batches, batch)
		}
	}
	return nil
}

// readLocal reads the committed part of a replica's local log.
func readLocal(r seenReplica) (logCopy, error) {
	c := logCopy{where: r.on.host(), start: r.LocalStart, end: r.HighWatermark}
	data, err := r.Batches(c.start, c.end)
	if err == nil && c.start < r.LastStable {
		c.aborted, err = r.Aborted(c.start, r.LastStable)
	}
	if err != nil {
		return c, fmt.Errorf("read %v: %w", c, err)
	}
	return c, c.add(data)
}

// manifestOf returns a node's manifest of a partition; nil if tiering has not begun.
func (s *simulation) manifestOf(by *firn.Node, id kafka.TopicIDPartition) (*manifest.Tree, error) {
	inspector := product.Inspect(by)
	if tier, _, err := inspector.Items(id); tier == nil {
		return nil, err
	}
	return s.manifests(inspector).Get(context.Background(), id)
}

func (s *simulation) manifests(of product.Inspector) *manifest.Manifests {
	return manifest.New(manifest.Options{
		Source: of, Bucket: s.bucket, ClusterID: of.Image().ClusterID, CacheBytes: 1 << 20,
	})
}

// newestIndex returns the highest metadata index that any node has applied, also one that is down now.
func (s *simulation) newestIndex() uint64 {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	return s.model.newest.Index
}

// seesBucket reports whether a node has the newest manifest of a partition. The objects of an older one may be deleted.
func (s *simulation) seesBucket(by *firn.Node, id kafka.TopicIDPartition) bool {
	own, found := product.Inspect(by).Image().PartitionByID(id)
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	newest, exists := s.model.newest.PartitionByID(id)
	return found && exists && (own.Tier == nil || newest.Tier != nil && own.Tier.Version >= newest.Tier.Version)
}

// remoteKeys returns the keys of a partition's remote segments, and of the sealed parts of its manifest. A leaf below
// the log start offset stays as long as the manifest node that lists it.
func (s *simulation) remoteKeys(by *firn.Node, id kafka.TopicIDPartition) (keys []string, err error) {
	tree, err := s.manifestOf(by, id)
	if tree == nil {
		return nil, err
	}
	for item, err := range tree.Walk(context.Background(), 0, math.MaxInt64) {
		if err != nil {
			return nil, err
		}
		if _, sealed := item.(command.Reference); sealed || item.Summary().EndOffset > tree.Start {
			keys = append(keys, tree.Key(item).String())
		}
	}
	return keys, nil
}

// readRemote reads and verifies the objects that a node's manifest of a partition lists, from an offset on.
func (s *simulation) readRemote(by *firn.Node, id kafka.TopicIDPartition, from int64) (logCopy, error) {
	tree, err := s.manifestOf(by, id)
	if tree == nil {
		return logCopy{where: "the bucket"}, err
	}
	return readTree(s.bucket, tree, from)
}

func readTree(bucket objectstore.Bucket, tree *manifest.Tree, from int64) (logCopy, error) {
	c := logCopy{where: "the bucket", start: max(from, tree.Start), end: tree.End}
	covered, count := c.start, int64(0)
	for item, err := range tree.Walk(context.Background(), c.start, math.MaxInt64) {
		if err != nil {
			return c, fmt.Errorf("read the manifest: %w", err)
		}
		key := tree.Key(item).String()
		if entry, is := item.(command.SegmentEntry); is {
			if entry.BaseOffset > covered || count > 0 && entry.BaseOffset < covered {
				return c, fmt.Errorf("the manifest continues after offset %d with %s", covered, key)
			}
			if err := c.addEntry(bucket, tree.Key(item), entry); err != nil {
				return c, fmt.Errorf("object %s: %w", key, err)
			}
			covered, count = entry.EndOffset, count+1
		}
	}
	if c.start < c.end && (covered != c.end || c.start == tree.Start && count != tree.Count) {
		return c, fmt.Errorf("the manifest has %d segments up to offset %d, and the tier state %d up to %d", count, covered,
			tree.Count, tree.End)
	}
	return c, nil
}

// addEntry reads the offsets of a placeholder from the object that it keeps, which is intact in the checkers' bucket.
func (c *logCopy) addEntry(bucket objectstore.Bucket, key segment.Key, entry command.SegmentEntry) error {
	if !entry.Summary().IsPlaceholder() {
		return c.addObject(bucket, key.String(), entry)
	}
	original, size, err := manifest.FindOriginal(context.Background(), bucket, key)
	if err != nil || size < 0 {
		return cmp.Or(err, fmt.Errorf("the bucket lacks %s", manifest.OriginalName(key)))
	}
	kept := logCopy{where: c.where, start: max(c.start, entry.BaseOffset), end: entry.EndOffset}
	entry.ObjectBytes = size
	if err := kept.addObject(bucket, original.String(), entry); err != nil {
		return err
	}
	c.batches = append(c.batches, slices.DeleteFunc(kept.batches, func(b record.Batch) bool {
		return b.BaseOffset() >= kept.end
	})...)
	for i, aborted := range kept.aborted {
		if aborted.FirstOffset < kept.end && aborted.LastOffset >= kept.start {
			c.aborted, c.abortedWithin = append(c.aborted, aborted), append(c.abortedWithin, kept.abortedWithin[i])
		}
	}
	return nil
}

func (c *logCopy) addObject(bucket objectstore.Bucket, key string, entry command.SegmentEntry) error {
	object := make([]byte, entry.ObjectBytes)
	if _, err := bucket.Get(context.Background(), key, 0, object); err != nil {
		return err
	}
	tail, err := segment.Verify(context.Background(), bytes.NewReader(object), entry.ObjectBytes)
	if err != nil {
		return err
	}
	for _, aborted := range tail.AbortedTransactions {
		c.aborted = append(c.aborted, storage.AbortedTransaction(aborted))
		aborted.FirstOffset = max(aborted.FirstOffset, entry.BaseOffset)
		aborted.LastOffset = min(aborted.LastOffset, entry.EndOffset)
		c.abortedWithin = append(c.abortedWithin, storage.AbortedTransaction(aborted))
	}
	data := make([]byte, tail.DataBytes)
	plain := segment.NewCodec(nil).Data(context.Background(), bytes.NewReader(object), tail)
	if _, err := plain.ReadAt(data, 0); err != nil {
		return err
	}
	return c.add(data)
}

// behind returns the log as a replica serves it: the bucket's batches before the first local one, then the local ones.
func (c logCopy) behind(remote logCopy) logCopy {
	if remote.start >= min(remote.end, c.start) {
		return c
	}
	earlier := slices.DeleteFunc(slices.Clone(remote.batches), func(b record.Batch) bool {
		return b.NextOffset() > c.start
	})
	later := withMarkers(c.batches, earlier, remote.batches[len(earlier):])
	return logCopy{
		where: c.where + " with the bucket", start: remote.start, end: c.end, batches: append(earlier, later...),
		aborted: slices.Concat(remote.aborted, c.aborted),
	}
}

// withMarkers returns the local batches with the bucket's markers of the transactions that are open before them. The
// log cleaner removes the local copy of a marker if only the bucket has records of its transaction.
func withMarkers(local, earlier, remote []record.Batch) []record.Batch {
	open := map[int64]bool{}
	for _, batch := range earlier {
		open[batch.ProducerID()] = batch.IsTransactional() && !batch.IsControl()
	}
	local = slices.Clone(local)
	for _, batch := range remote {
		if !batch.IsControl() || !open[batch.ProducerID()] {
			continue
		}
		delete(open, batch.ProducerID())
		at, found := slices.BinarySearchFunc(local, batch.BaseOffset(), func(b record.Batch, offset int64) int {
			return cmp.Compare(b.BaseOffset(), offset)
		})
		if !found {
			local = slices.Insert(local, at, batch)
		} else if local[at].Count() == 0 {
			local[at] = batch
		}
	}
	return local
}

// outcome is what the marker of a transaction says.
type outcome struct {
	aborted bool
	marker  int64 // its offset
}

// outcomes returns the outcome of each transactional batch, by base offset. Batches without a marker are left out.
func (c logCopy) outcomes() map[int64]outcome {
	decided, open := map[int64]outcome{}, map[int64][]int64{}
	for _, batch := range c.batches {
		marker, ends, _ := batch.EndMarker()
		switch producer := batch.ProducerID(); {
		case ends:
			for _, base := range open[producer] {
				decided[base] = outcome{marker.Type == record.Abort, batch.BaseOffset()}
			}
			delete(open, producer)
		case batch.IsTransactional() && !batch.IsControl() && batch.Count() > 0:
			open[producer] = append(open[producer], batch.BaseOffset())
		}
	}
	return decided
}

// storedRecord is a record of a logCopy, without the batch's fields that compaction may change.
type storedRecord struct {
	offset, timestamp int64
	epoch             kafka.LeaderEpoch
	key, value        string
	keyed, tombstone  bool
	control, aborted  bool
}

func (r storedRecord) String() string {
	return fmt.Sprintf("%.30q=%.40q at offset %d of epoch %d", r.key, r.value, r.offset, r.epoch)
}

func (c logCopy) records() (records []storedRecord, err error) {
	outcomes := c.outcomes()
	var it record.Iterator
	for _, batch := range c.batches {
		for err = it.Reset(batch); err == nil && it.Next(); {
			if r := it.Record(); it.Offset() >= c.start {
				records = append(records, storedRecord{
					offset: it.Offset(), timestamp: it.Timestamp(), epoch: batch.LeaderEpoch(), key: string(r.Key),
					value: string(r.Value), keyed: r.Key != nil, tombstone: r.Value == nil, control: batch.IsControl(),
					aborted: outcomes[batch.BaseOffset()].aborted,
				})
			}
		}
		if err == nil {
			err = it.Err()
		}
		if err != nil {
			return nil, fmt.Errorf("decode %v at offset %d: %w", c, batch.BaseOffset(), err)
		}
	}
	return records, nil
}
