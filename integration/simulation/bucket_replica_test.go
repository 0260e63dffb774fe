//go:build integration

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

// objectKind groups the changes of the bucket that replication may delay together.
type objectKind string

const (
	uploadedSegments  objectKind = "uploaded segments"
	rewrittenSegments objectKind = "rewritten segments" // by a merge, compaction, packing or an erasure
	manifestObjects   objectKind = "manifest objects"
	checkpointRoots   objectKind = "checkpoint roots"
	checkpointShards  objectKind = "checkpoint shards"
	backupPoints      objectKind = "restore points"
	backupObjects     objectKind = "backup objects"
	otherObjects      objectKind = "other objects"
)

// bucketChange is a write, or a deletion if data is nil.
type bucketChange struct {
	key  string
	data []byte
	kind objectKind
	at   time.Time
}

// bucketHistory has the changes of the bucket in order, from which any number of lagging copies can be made.
type bucketHistory struct {
	mu       sync.Mutex // guards the fields below
	changes  []bucketChange
	etags    map[string]string                // of the objects that exist
	uploaded map[kafka.TopicIDPartition]int64 // the highest end offset of a segment
	stopped  bool
}

// recordBucket records the bucket's changes until stop is called. It looks at the bucket at an interval, and before
// each deletion by a node, so that it misses no object.
func recordBucket(a *actor) *bucketHistory {
	h := &bucketHistory{etags: map[string]string{}, uploaded: map[kafka.TopicIDPartition]int64{}}
	looker := a.child()
	a.equip = append(a.equip, func(_ *node, d *firn.Dependencies) {
		d.Bucket = objectstoretest.NewFaulty(d.Bucket, func(call objectstoretest.Call, _ objectstoretest.Fault) {
			if call.Operation == objectstore.OpDelete {
				h.look(looker)
			}
		})
	})
	a.every(200*time.Millisecond, func(a *actor) { h.look(a) })
	return h
}

func (h *bucketHistory) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = true
}

// look adds the changes since the last call, and returns all so far.
func (h *bucketHistory) look(a *actor) bucketChanges {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return nil
	}
	ctx, bucket, etags := context.Background(), a.bucket.Clone(), map[string]string{}
	a.must("list the bucket", bucket.List(ctx, "", "", func(object objectstore.ObjectInfo) error {
		etags[object.Key] = object.ETag
		if h.etags[object.Key] == object.ETag {
			return nil
		}
		data := make([]byte, object.Size)
		_, err := bucket.Get(ctx, object.Key, 0, data)
		h.changes = append(h.changes, bucketChange{object.Key, data, h.kindOf(object.Key), time.Now()})
		return err
	}))
	maps.DeleteFunc(h.etags, func(key, _ string) bool { return etags[key] != "" })
	for _, key := range slices.Sorted(maps.Keys(h.etags)) {
		h.changes = append(h.changes, bucketChange{key: key, at: time.Now()})
	}
	h.etags = etags
	return h.changes
}

func (h *bucketHistory) kindOf(name string) objectKind {
	switch key, err := segment.ParseKey(name); {
	case err == nil && key.Kind != segment.KindSegment:
		return manifestObjects
	case err == nil && key.EndOffset <= h.uploaded[key.Partition]:
		return rewrittenSegments
	case err == nil:
		h.uploaded[key.Partition] = key.EndOffset
		return uploadedSegments
	case strings.Contains(name, "/meta/ckpt/"):
		return checkpointRoots
	case strings.Contains(name, "/meta/shard/"):
		return checkpointShards
	case strings.Contains(name, "/backup/points/"):
		return backupPoints
	case strings.Contains(name, "/backup/"):
		return backupObjects
	}
	return otherObjects
}

// replicationLag says how late changes arrive in a copy. Each has a delay of its own, so they overtake each other.
type replicationLag struct {
	usual time.Duration // the limit for all changes
	// A share of the writes of one kind is delayed by up to longest.
	slow        objectKind
	share       float64
	longest     time.Duration
	noDeletions bool
}

func (l replicationLag) String() string {
	return fmt.Sprintf("up to %v late, %.0f%% of the %s up to %v, with deletions: %t", l.usual, 100*l.share, l.slow,
		l.longest, !l.noDeletions)
}

type bucketChanges []bucketChange

// drawLag slows down a kind of object that the bucket has had.
func (changes bucketChanges) drawLag(random *rand.Rand, session time.Duration) replicationLag {
	var kinds []objectKind
	for _, c := range changes {
		if c.data != nil && c.kind != otherObjects && !slices.Contains(kinds, c.kind) {
			kinds = append(kinds, c.kind)
		}
	}
	return replicationLag{
		usual: oneOf(random, time.Millisecond, session/2, 2*session, 8*session), slow: oneOf(random, kinds...),
		share: oneOf(random, 0.1, 0.5, 1), longest: oneOf(random, 3*session, 10*session, 200*session),
		noDeletions: random.IntN(3) == 0,
	}
}

// arrived returns the objects of a copy at a time. As in S3, the latest change of a key wins whenever it arrives.
func (changes bucketChanges) arrived(random *rand.Rand, lag replicationLag, by time.Time) objectSet {
	objects := objectSet{}
	for _, c := range changes {
		limit := lag.usual
		if c.kind == lag.slow && random.Float64() < lag.share {
			limit = lag.longest
		}
		if !c.at.Add(upTo(random, limit)).After(by) && (c.data != nil || !lag.noDeletions) {
			objects.apply(c)
		}
	}
	return objects
}

// everWritten returns all objects, also the deleted ones.
func (changes bucketChanges) everWritten() objectSet {
	objects := objectSet{}
	for _, c := range changes {
		if c.data != nil {
			objects.apply(c)
		}
	}
	return objects
}

// lastStateIn returns the latest state of the bucket of which a copy has all objects, and when that state was seen.
func (changes bucketChanges) lastStateIn(copied objectSet) (state objectSet, at time.Time) {
	lacking, count := map[string]bool{}, 0
	for i, c := range changes {
		delete(lacking, c.key)
		if c.data != nil && !bytes.Equal(copied[c.key], c.data) {
			lacking[c.key] = true
		}
		if len(lacking) == 0 && (i+1 == len(changes) || changes[i+1].at.After(c.at)) {
			count, at = i+1, c.at
		}
	}
	state = objectSet{}
	for _, c := range changes[:count] {
		state.apply(c)
	}
	return state, at
}

// writtenAt returns when an object was first seen.
func (changes bucketChanges) writtenAt(key string) time.Time {
	return changes[slices.IndexFunc(changes, func(c bucketChange) bool { return c.key == key })].at
}

// objectSet has the contents of a bucket by key.
type objectSet map[string][]byte

func (s objectSet) apply(c bucketChange) {
	delete(s, c.key)
	if c.data != nil {
		s[c.key] = c.data
	}
}

// keys returns the sorted keys with a prefix.
func (s objectSet) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// newest returns the last key with a prefix, or "".
func (s objectSet) newest(prefix string) string { return slices.Max(append(s.keys(prefix), "")) }

func (s objectSet) bucket(a *actor) *objectstore.Memory {
	bucket := objectstore.NewMemory()
	for _, key := range s.keys("") {
		_, err := bucket.PutIfAbsent(a.ended, key, s[key])
		a.must("copy "+key, err)
	}
	return bucket
}
