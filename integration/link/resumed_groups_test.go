//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
)

// commitInEpoch commits an offset in orders-0. Many clients send no leader epoch, which is -1.
func (c *cluster) commitInEpoch(group string, offset int64, epoch kafka.LeaderEpoch) {
	c.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, offset, int32(epoch))
	c.Must(c.Admin().CommitAllOffsets(c.Ctx(), group, offsets))
}

// promoteAndRead writes the offsets 6 and 7 here, and commits them for the groups "with" and "without" an epoch.
func (w *world) promoteAndRead() {
	w.Helper()
	w.linkSixOrders()
	w.promote()
	w.target.Write("orders", 0, "g h")
	p, _ := w.target.Image().Partition(kafka.TopicPartition{Topic: "orders"})
	w.target.commitInEpoch("with", 8, p.Epoch)
	w.target.commitInEpoch("without", 8, kafka.NoLeaderEpoch)
}

func TestGroupsSkipNothingAfterAPromotionIsDiscarded(t *testing.T) {
	run(t, func(w *world) {
		w.promoteAndRead()
		w.source.Write("orders", 0, "x y z")
		w.mustChange(w.target.links().Resume(w.Ctx(), link.Change{Link: "old", Discard: true}))
		w.awaitCopied("orders")
		for _, group := range []string{"with", "without"} {
			w.Equal(group+" an epoch", w.target.groupOffset(group), 6)
		}
		w.target.commitInEpoch("without", 8, kafka.NoLeaderEpoch)
		time.Sleep(twoGroupPolls)
		w.Equal("a commit in the source's records", w.target.groupOffset("without"), 8)
		w.promote()
		w.Equal("after the next promotion", []string{w.target.groupOffset("with"), w.target.groupOffset("without")}, "[6 8]")
	})
}
