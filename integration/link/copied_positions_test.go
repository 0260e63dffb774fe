//go:build integration

package link

import (
	"testing"
	"time"
)

func TestAShareGroupSkipsNothingInAPartitionWithoutAStartOffset(t *testing.T) {
	run(t, func(w *world) {
		w.linkSixOrders()
		w.source.setShareStart("workers", 5)
		w.source.Write("orders", 1, "x y")
		w.awaitCopied("orders")
		w.Equal("records", w.target.takeShared("workers"), "0:x 1:y 5:f")
	})
}

func TestACopiedOffsetSkipsNothingAfterAnUncleanElectionAtTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_incomplete")
		w.linkSixOrders()
		w.source.NewEpoch()
		w.source.Write("orders", 0, "x y z")
		w.source.commitInEpoch("lost", 8, 0) // as if it had read two more records of the former leader
		w.source.commitInEpoch("intact", 5, 0)
		w.source.commitInEpoch("unknown", 8, -1)
		w.awaitCopied("orders")
		time.Sleep(twoGroupPolls)
		for group, want := range map[string]int{"lost": 6, "intact": 5, "unknown": 8} {
			w.Equal("the offset of "+group, w.target.groupOffset(group), want)
		}
	})
}
