//go:build integration

package link

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
)

// A promotion adds 1,000 to the leader epoch, which is as much as a quorum recovery adds.
func TestMissedPromotionAndLinkDeletionReuseNoLeaderEpoch(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		t.Run(fmt.Sprint("deleted=", deleted), func(t *testing.T) {
			withThreeNodes(t, func(w *world) {
				epoch := func() kafka.LeaderEpoch {
					p, _ := w.target.live().Image().Partition(kafka.TopicPartition{Topic: "a"})
					return p.Epoch
				}
				w.target.Stop()
				time.Sleep(10 * time.Second)
				w.promote()
				if deleted {
					w.mustChange(w.target.links().Delete(w.Ctx(), "old"))
				}
				w.target.live().Write("a", 0, "own")
				time.Sleep(2 * time.Minute)
				used := epoch()
				w.target.recoverFirstNode()
				time.Sleep(10 * time.Second)
				if now := epoch(); now <= used {
					w.Errorf("the leader epoch is %d after the recovery, but the lost nodes had used %d", now, used)
				}
			})
		})
	}
}

// Only topic a is promoted. The resume is meant for topic b.
func TestResumingALinkAfterAMissedPromotionLeavesTheTopicOpen(t *testing.T) {
	withThreeNodes(t, func(w *world) {
		w.target.Stop()
		time.Sleep(10 * time.Second)
		w.promote("a")
		time.Sleep(2 * time.Minute)
		w.target.recoverFirstNode()
		time.Sleep(10 * time.Second)
		w.Must(w.resumeLink(link.Change{}))
		w.awaitStates("a=open b=following")
	})
}
