package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/verify"
)

const (
	damageVerified = "a verification found a corrupt or missing object"
	damageFetched  = "a consumer got an error for a corrupt or missing object"
)

// objectDamage has the position of the corrupt byte of some objects by key, or missingObject.
type objectDamage map[string]int64

const missingObject = -1

// damagedBucket is a bucket as it would be with some damage. The other checkers still see the intact one.
type damagedBucket struct {
	objectstore.Bucket
	damage *atomic.Pointer[objectDamage]
}

func (b damagedBucket) Unwrap() objectstore.Bucket { return b.Bucket }

// stored returns the key to ask for: one that does not exist for a missing object.
func (b damagedBucket) stored(key string) string {
	if (*b.damage.Load())[key] == missingObject {
		return key + "-missing"
	}
	return key
}

func (b damagedBucket) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	n, err := b.Bucket.Get(ctx, b.stored(key), offset, dst)
	if at, corrupt := (*b.damage.Load())[key]; corrupt && offset <= at && at < offset+int64(n) {
		dst[at-offset] ^= 0x10
	}
	return n, err
}

func (b damagedBucket) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	return b.Bucket.Stat(ctx, b.stored(key))
}

func (b damagedBucket) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	return b.Bucket.List(ctx, prefix, after, func(object objectstore.ObjectInfo) error {
		if b.stored(object.Key) != object.Key {
			return nil
		}
		return visit(object)
	})
}

// damagedObjects corrupts or removes about half of the remote segments for a while. Consumers must get the right
// records or an error, and a verification must report each object.
func damagedObjects(a *actor) {
	damage := new(atomic.Pointer[objectDamage])
	damage.Store(&objectDamage{})
	a.equip = append(a.equip, func(_ *node, d *firn.Dependencies) { d.Bucket = damagedBucket{d.Bucket, damage} })
	a.on(probing, func(a *actor) {
		a.awaitWhole()
		drawn, entries := objectDamage{}, a.remoteSegments()
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			if a.random.IntN(2) == 0 {
				entry := entries[key]
				at := a.random.Int64N(entry.ObjectBytes)
				if entry.IsPacked() { // some bits of a zstd frame do not matter, but all of the tail do
					at = entry.ObjectBytes - 1 - at%int64(entry.TailBytes)
				}
				drawn[key] = oneOf(a.random, missingObject, at)
			}
		}
		a.tracef("%d of %d objects are corrupt or missing", len(drawn), len(entries))
		a.faults.damagedObjects.Store(&drawn)
		damage.Store(&drawn)
		defer damage.Store(&objectDamage{})
		for _, p := range a.allPartitions() {
			a.readPastDamage(p)
		}
		a.expectFindings(drawn, a.verifyBucket(damagedBucket{a.bucket, damage}, verify.Data))
	})
}

// namesDamagedObject reports whether a log line is about one of the objects that damagedObjects has drawn.
func namesDamagedObject(a *actor, _ *node, record slog.Record) bool {
	damage := a.faults.damagedObjects.Load()
	if damage == nil {
		return false
	}
	line := fmt.Sprint(slices.Collect(record.Attrs))
	return slices.ContainsFunc(slices.Collect(maps.Keys(*damage)), func(key string) bool {
		return strings.Contains(line, key)
	})
}

// remoteSegments returns the remote segments of all partitions, by key.
func (a *actor) remoteSegments() map[string]command.SegmentEntry {
	entries := map[string]command.SegmentEntry{}
	for _, p := range a.allPartitions() {
		tree, err := a.manifestOf(a.nodeOf(a.sample().image.Controller).serving(), p.id)
		if err != nil || tree == nil { // it is deleted, or not tiered
			continue
		}
		for entry, err := range tree.Segments(context.Background(), tree.Start, tree.End) {
			a.must(fmt.Sprint("read the manifest of ", p), err)
			entries[tree.Key(entry).String()] = entry
		}
	}
	return entries
}

// readPastDamage fetches from several offsets and replicas, and compares each response with the ledger.
func (a *actor) readPastDamage(p *partition) {
	spec, found := a.newestImage().PartitionByID(p.id)
	if !found || spec.Tier == nil || spec.Tier.ShownStart() >= spec.Tier.End {
		return
	}
	client := a.rawClient()
	defer client.Close()
	for range 20 {
		from := spec.Tier.ShownStart() + a.random.Int64N(spec.Tier.End-spec.Tier.ShownStart())
		got, err := client.fetch(a, p, from, false, true)
		if err == nil {
			p.judge(a, got.contents)
		} else if errors.Is(err, kerr.KafkaStorageError) {
			a.reach(damageFetched, 1)
		}
	}
}

// expectFindings checks that a verification has counted each damaged object that is still part of a log.
func (a *actor) expectFindings(damage objectDamage, progress verify.Progress) {
	remaining := a.remoteSegments()
	maps.DeleteFunc(remaining, func(key string, _ command.SegmentEntry) bool {
		_, damaged := damage[key]
		return !damaged
	})
	if found := progress.Found[verify.Missing] + progress.Found[verify.Damaged]; int(found) < len(remaining) ||
		int(found) > len(damage) {
		a.failf("%d objects are corrupt or missing, and the verification has found %v", len(remaining), progress.Found)
	}
	a.reach(damageVerified, len(remaining))
}
