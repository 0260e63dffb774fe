//go:build integration

package backup

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// lateResponses stores a segment at once, but returns two seconds after the deadline, as in a paused process.
type lateResponses struct{ objectstore.Bucket }

func (b lateResponses) Put(ctx context.Context, key string, body io.ReaderAt, size int64, o objectstore.PutOptions,
) error {
	err := b.Bucket.Put(ctx, key, body, size, o)
	if strings.Contains(key, "/seg/") {
		time.Sleep(22 * time.Second)
	}
	return err
}

// withLateResponse runs a scenario once broker 2 has stored the only segment of t-0, but has not committed it.
func withLateResponse(t *testing.T, body func(c *testbed.Cluster)) {
	t.Helper()
	settings := []string{"firn.tier.upload.deadline.ms=20000", "firn.tier.roll.ms=2000"}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		m := c.Member(2)
		equip := m.Equip
		m.Equip = func(d *firn.Dependencies) { equip(d); d.Bucket = lateResponses{d.Bucket} }
		c.Begin(1, 2, 4)
		m.Equip = equip
		c.CreateOn([]int{2}, "t", map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"})
		c.Sleep(2 * time.Minute)
		write(c, c.Client(), "t", 0, "a b")
		c.Within(time.Minute, "the segment is stored", func() bool { return len(c.Segments()) > 0 })
		body(c)
	})
}

func TestLateUploadKeepsAnObjectThatARestoreHasAdopted(t *testing.T) {
	withLateResponse(t, func(c *testbed.Cluster) {
		c.Crash(machine.LoseNothing, 1, 4)
		c.Wipe(1, 4)
		c.Isolate(2)
		report := c.Restore(1, firn.RestoreOptions{})
		testbed.ExpectEqual(c.T, "restored end offset", report.Topics[0].Partitions[0].End, 2)
		c.Sleep(30 * time.Second)
		testbed.ExpectEqual(c.T, "segments in the bucket", len(c.Segments()), 1)
	})
}

func TestLateUploadKeepsAnObjectThatAQuorumRecoveryHasAdopted(t *testing.T) {
	withLateResponse(t, func(c *testbed.Cluster) {
		c.Stop(4)
		c.Crash(machine.LoseNothing, 1)
		c.RecoverNode4()
		testbed.ExpectEqual(c.T, "remote end", c.TierOfT().End, 2)
		c.Sleep(30 * time.Second)
		testbed.ExpectEqual(c.T, "segments in the bucket", len(c.Segments()), 1)
	})
}

// The restore lists the object, the broker deletes it while its cluster still owns the bucket, and the claim follows.
func TestLateUploadThatIsDeletedBeforeTheClaimIsNotAdopted(t *testing.T) {
	withLateResponse(t, func(c *testbed.Cluster) {
		listed := c.Segments()[0]
		c.Sleep(20 * time.Second)
		spare := c.NewHost("spare", c.Bucket)
		cfg, deps := spare.Setup()
		deps.Bucket = objectstoretest.NewFaulty(c.Bucket, nil, objectstoretest.Rule{
			When: objectstoretest.On(objectstore.OpPutIfAbsent),
			Then: objectstoretest.Delay(3 * time.Second),
		})
		testbed.Try(firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{Force: true, Drill: new(false)})).OrFail(c.T)
		c.Stop(c.Running()...)
		c.Sleep(30 * time.Second) // the next late PUT returns
		spare.Start()
		c.Logf("the restore has listed %s, and the bucket has %q", listed, c.Segments())
		testbed.ExpectEqual(c.T, "records", spare.Read("t"), "0:a 1:b")
	})
}

// hungFirstSegment stores the first segment only once release is closed, whether or not its context has ended.
type hungFirstSegment struct {
	objectstore.Bucket
	key     *atomic.Pointer[string]
	release chan struct{}
}

func (b hungFirstSegment) Unwrap() objectstore.Bucket { return b.Bucket }

func (b hungFirstSegment) Put(ctx context.Context, key string, body io.ReaderAt, size int64, o objectstore.PutOptions,
) error {
	if !strings.Contains(key, "/seg/") || !b.key.CompareAndSwap(nil, &key) {
		return b.Bucket.Put(ctx, key, body, size, o)
	}
	data, err := io.ReadAll(io.NewSectionReader(body, 0, size))
	if err != nil {
		return err
	}
	<-b.release
	return b.Bucket.Put(context.WithoutCancel(ctx), key, bytes.NewReader(data), size, o)
}

// afterErasure runs body once an erasure is done. finish lets broker 2's hung upload of the erased record complete.
// Broker 2 uses the store through bucket, which may wrap it.
func afterErasure(t *testing.T, store *objectstore.Memory, bucket objectstore.Bucket,
	body func(e *erasing, finish func()),
) {
	t.Helper()
	settings := []string{"firn.tier.upload.deadline.ms=20000", "firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=30000"}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Bucket = store
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		key, release := new(atomic.Pointer[string]), make(chan struct{})
		finish := sync.OnceFunc(func() { close(release) })
		defer finish()
		m := c.Member(2)
		equip := m.Equip
		m.Equip = func(d *firn.Dependencies) { equip(d); d.Bucket = hungFirstSegment{bucket, key, release} }
		c.Begin(1, 2)
		c.CreateOn([]int{2}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "firn.remote.pack": "false",
		})
		c.Produce(c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())),
			&kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey), Value: []byte("a")})
		c.Sleep(5 * time.Minute)
		e := &erasing{Cluster: c}
		e.order()
		c.Sleep(40 * time.Minute) // garbage collection no longer looks for the object
		e.expectNoCopy()
		body(e, finish)
	})
}

//suite:compat
func TestLateUploadOfAnErasedRecordIsDeletedOnceTheBrokerReachesTheController(t *testing.T) {
	store := objectstore.NewMemory()
	afterErasure(t, store, store, func(e *erasing, finish func()) {
		e.Cut(2)
		finish()
		e.Sleep(15 * time.Second)
		testbed.ExpectEqual(e.T, "copies while the broker is isolated", len(e.copies()), 1)
		e.Heal()
		e.Sleep(2 * time.Minute)
		e.expectNoCopy()
	})
}

//suite:compat
func TestLateUploadOfAnErasedRecordLeavesNoVersion(t *testing.T) {
	store := objectstore.NewVersionedMemory()
	afterErasure(t, store, store, func(e *erasing, finish func()) {
		finish()
		e.Sleep(2 * time.Minute)
		e.expectNoCopy()
	})
}

// lockedVersions refuses to delete versions while locked is set, and counts the other deletions of segments meanwhile.
type lockedVersions struct {
	objectstore.Bucket
	objectstore.Versions
	locked  atomic.Bool
	deletes atomic.Int64
}

func (b *lockedVersions) Delete(ctx context.Context, keys ...string) error {
	if b.locked.Load() && slices.ContainsFunc(keys, func(key string) bool { return strings.Contains(key, "/seg/") }) {
		b.deletes.Add(1)
	}
	return b.Bucket.Delete(ctx, keys...)
}

func (b *lockedVersions) DeleteVersion(ctx context.Context, v objectstore.Version) error {
	if b.locked.Load() {
		return objectstore.ErrLocked
	}
	return b.Versions.DeleteVersion(ctx, v)
}

//suite:compat
func TestLateUploadWithALockedVersionIsDeletedOnce(t *testing.T) {
	store := objectstore.NewVersionedMemory()
	bucket := &lockedVersions{Bucket: store, Versions: objectstore.VersionsOf(store)}
	afterErasure(t, store, bucket, func(e *erasing, finish func()) {
		bucket.locked.Store(true)
		finish()
		e.Sleep(5 * time.Minute)
		testbed.ExpectEqual(e.T, "DELETE requests", bucket.deletes.Load(), 1)
		bucket.locked.Store(false)
		e.Sleep(2 * time.Minute)
		e.expectNoCopy()
	})
}

//suite:compat
func TestLateUploadIsDeletedByASecondErasure(t *testing.T) {
	for _, store := range []*objectstore.Memory{objectstore.NewMemory(), objectstore.NewVersionedMemory()} {
		afterErasure(t, store, store, func(e *erasing, finish func()) {
			e.Cut(2)
			finish()
			e.Sleep(15 * time.Second)
			e.Stop(2)
			e.Heal()
			e.Begin(2)
			e.Sleep(5 * time.Minute)
			testbed.ExpectEqual(e.T, "copies", len(e.copies()), 1)
			e.order()
			e.expectNoCopy()
		})
	}
}

// A quorum recovery adopts the late object. It becomes garbage before broker 2 reaches the new controller.
func TestLateUploadLeavesAnAdoptedObjectToGarbageCollection(t *testing.T) {
	settings := []string{
		"firn.tier.upload.deadline.ms=20000", "firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=3600000",
		"firn.tier.checkpoint.interval.ms=600000",
	}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1, 4, 5}, []string{testbed.Address(4)}
		m := c.Member(2)
		equip := m.Equip
		m.Equip = func(d *firn.Dependencies) { equip(d); d.Bucket = lateResponses{d.Bucket} }
		c.Begin(1, 2, 3, 4, 5)
		c.CreateOn([]int{2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "firn.undo.ms": "0",
		})
		c.Sleep(2 * time.Minute)
		write(c, c.Client(), "t", 0, "a b")
		c.Within(time.Minute, "the segment is stored", func() bool { return len(c.Segments()) > 0 })
		adopted := c.Segments()[0]
		c.Isolate(2)
		c.Crash(machine.LoseNothing, 1, 5)
		c.Stop(4)
		c.RecoverNode4(5)
		testbed.ExpectEqual(c.T, "remote end", c.TierOfT().End, 2)
		c.Sleep(2 * time.Minute)
		c.Must(c.DeleteBelow(2))
		c.Sleep(5 * time.Second)
		c.Heal()
		c.Sleep(90 * time.Second)
		if !slices.Contains(c.Segments(), adopted) {
			c.Errorf("the object is deleted 95 s into a grace period of an hour")
		}
		loseAllDisks(c)
		cfg, deps := c.NewHost("spare", c.Bucket).Setup()
		if _, err := firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{}); err != nil {
			c.Errorf("the restore fails: %v", err)
		}
	})
}

// A forced restore plans again after its claim, because of late uploads.
func TestLateUploadCheckOfAForcedRestoreNeedsNoCheckpointOfAPredecessor(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		archived := loseTwoGenerations(c)
		cfg, deps := c.NewHost("spare", c.Bucket).Setup()
		deps.Bucket = archived
		testbed.Try(firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{Force: true, Drill: new(false)})).OrFail(c.T)
	})
}
