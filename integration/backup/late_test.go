//go:build integration

package backup

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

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
		testbed.Try(firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{Force: true})).OrFail(c.T)
		c.Stop(c.Running()...)
		c.Sleep(30 * time.Second) // the next late PUT returns
		spare.Start()
		c.Logf("the restore has listed %s, and the bucket has %q", listed, c.Segments())
		testbed.ExpectEqual(c.T, "records", spare.Read("t"), "0:a 1:b")
	})
}
