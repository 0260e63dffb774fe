//go:build integration

package readreplica

import (
	"testing"

	"github.com/firnlog/firn/admin/view"
)

// The survivor stops while the source has deleted the topic. The source then brings it back.
func TestMissedRestoreOfATopicThatTheSourceHadDeletedIsRecovered(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("attachment_failing")
		voter, survivor := w.attachOrders("")
		w.source.DeleteTopic("orders")
		settle()
		w.Equal("attached topics", survivor.Topics(), "[]")
		survivor.Stop()
		w.source.Post(view.PathUndoTopic+"/orders", "{}")
		settle()
		w.restoreOrdersAndRecover(voter, survivor)
		w.Equal("records", survivor.values("orders"), "a b")
	})
}
