//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/metastore/image"
)

// moveTo reassigns the partition to one broker, and waits until that leads.
func (c *cluster) moveTo(broker int32) {
	c.Helper()
	request := kadm.AlterPartitionAssignmentsReq{"t": {0: {broker}}}
	moved, err := c.Admin().AlterPartitionAssignments(c.Ctx(), request)
	c.Must(err, moved.Error())
	c.Eventually("the replicas and the leader", func() any {
		p, _ := c.Image().Partition(firstOfT)
		return []any{p.Replicas, p.Leader}
	}, []any{[]int32{broker}, broker})
}

// The new leader has copied no batch. Only the bucket has the leader epoch by which it finds the divergence.
func TestANewReplicaOfATieredCopyNoticesThatTheSourceHasDiverged(t *testing.T) {
	l := layout{targetNodes: 3, target: []string{
		withBucket, "firn.tier.roll.ms=1000", "log.local.retention.ms=1", "default.replication.factor=1",
	}}
	runWith(t, l, func(w *world) {
		w.MayEndWith("link_stopped")
		w.source.Create("t", 1)
		w.source.NewEpoch()
		producer := w.source.begin("one", "t", "aborted")
		w.link()
		w.awaitCopied("t")
		move := func() {
			p, _ := w.target.Image().Partition(firstOfT)
			w.target.moveTo(int32(p.Leader)%3 + 1)
		}
		move()
		w.Must(producer.EndTransaction(w.Ctx(), kgo.TryAbort))
		w.Eventually("uploads", w.target.uploadedEnd, 2)
		lose := w.checkpointSource()
		w.source.Write("t", 0, "a")
		w.Eventually("uploads", w.target.uploadedEnd, 3)
		time.Sleep(10 * time.Second)
		w.whileAway(func() {
			lose()
			w.source.Write("t", 0, "x y")
			move()
		})
		w.Equal("local segments", (&cluster{Host: w.target.leader("t", 0)}).segmentFiles(), 1)
		w.awaitCopyStop(image.StopDiverged, "diverged at offset 2")
		w.awaitWords("2:a", readCommitted)
	})
}
