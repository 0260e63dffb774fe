//go:build integration

package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/metastore/image"
)

func (w *world) deleteSourceGroup(group string) {
	w.Helper()
	deleted, err := w.source.Admin().DeleteGroups(w.Ctx(), group)
	w.Must(err, deleted.Error())
	time.Sleep(twoGroupPolls)
}

// Kafka Streams creates its missing internal topics before it asks for offsets.
func TestAGroupWaitsForAChangelogThatItHasCreatedHere(t *testing.T) {
	runWith(t, layout{target: []string{"firn.link.poll.ms=30000"}}, func(w *world) {
		w.linkSixOrders()
		w.source.Create(jobChangelog, 1)
		w.source.Create("output", 1)
		w.processOrders("a b", 2)
		w.target.Create(jobChangelog, 1)
		w.Equal("before the link continues it", w.target.groupOffset("job"), groupWaits)
		w.awaitCopied(jobChangelog)
		w.Equal("afterwards", w.target.groupOffset("job"), 2)
	})
}

func TestWaitingMembersKeepTheOffsetsOfAGroupThatTheSourceDeletes(t *testing.T) {
	for _, variant := range []string{"consumer", "share", "failover"} {
		t.Run(variant, func(t *testing.T) {
			run(t, func(w *world) {
				w.MayEndWith("link_groups_on_both", "link_source_written")
				w.linkSixOrders()
				commit := func(offset int64) { w.source.Commit("moved", "orders", 0, offset) }
				kind := kgo.ConsumerGroup("moved")
				if variant == "share" {
					commit, kind = func(offset int64) { w.source.setShareStart("moved", offset) }, kgo.ShareGroup("moved")
				}
				commit(4)
				time.Sleep(twoGroupPolls)
				release := w.withholdTopic("orders")
				w.source.Write("orders", 0, "g")
				commit(5)
				member := w.target.Client(kind, kgo.ConsumeTopics("orders"))
				defer member.Close()
				w.Equal("while it waits", w.Poll(member)+w.Poll(member)+w.Poll(member), "")
				w.deleteSourceGroup("moved")
				want := "5:f 6:g"
				if variant == "failover" {
					w.failOver()
					want = "4:e 5:f"
				}
				release()
				w.Equal("records", w.Poll(member)+w.Poll(member)+w.Poll(member), want)
			})
		})
	}
}

func TestAJoiningMemberKeepsTheOffsetsOfAGroupThatTheSourceDeletes(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_groups_on_both")
		w.linkJob()
		join := func() any {
			request := kmsg.NewConsumerGroupHeartbeatRequest()
			request.Group, request.MemberID, request.RebalanceTimeoutMillis = "job", "m", 30000
			request.SubscribedTopicNames, request.Topics = []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			response, err := request.RequestWith(w.Ctx(), w.target.Client().SeedBrokers()[0])
			w.Must(err)
			return response.ErrorCode == 0
		}
		release := w.withholdRecords()
		w.processOrders("c d", 4)
		w.Equal("admitted", join(), false)
		w.deleteSourceGroup("job")
		w.Equal("admitted after the deletion", join(), false)
		release()
		w.Eventually("admitted", join, true)
		w.Equal("its offset", w.target.groupOffset("job"), 4)
	})
}

func TestAShareGroupThatWasUsedHereKeepsItsStartInOtherTopics(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("other", 1)
		w.linkSixOrders()
		w.source.setShareStart("workers", 4)
		time.Sleep(twoGroupPolls)
		member := w.target.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("other"))
		w.Equal("the other topic", w.Poll(member)+w.Poll(member), "")
		member.Close()
		w.deleteSourceGroup("workers")
		w.Equal("records", w.target.takeShared("workers"), "4:e 5:f")
	})
}

func TestAGroupWithoutStateReadsATopicWithAStoppedPartition(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_stopped")
		w.linkJob()
		w.source.Commit("readers", "orders", 0, 3)
		time.Sleep(twoGroupPolls)
		w.editBatches(func(_ int32, b record.Batch) { b[len(b)-1] ^= 1 })
		w.source.Write("orders", 0, "g")
		w.Eventually("the stop", func() any { return w.status().Topics[1].Stop }, image.StopCorrupt)
		w.Equal("without state", w.target.groupOffset("readers"), 3)
		w.Equal("with state", w.target.groupOffset("job"), groupWaits)
	})
}

func TestRecordsOfADivergedCopyDoNotCountAsTheOutputOfAGroup(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.linkJob(keepHistory)
		lose := w.checkpointSource()
		w.source.Write(jobChangelog, 0, "x y z")
		w.awaitCopied(jobChangelog)
		lose()
		w.awaitCopyStop(image.StopDiverged, "the link keeps them")
		w.processOrders("c d", 4)
		time.Sleep(twoGroupPolls)
		w.Equal("before the promotion", w.target.groupOffset("job"), groupWaits)
		w.failOver()
		w.Equal("after it", w.target.groupOffset("job"), 2)
	})
}

// Some clients commit a leader epoch that they never update.
func TestAnOffsetThatMovesBackToTheEndOfItsLeaderEpochIsReported(t *testing.T) {
	run(t, func(w *world) {
		w.linkSixOrders()
		w.source.NewEpoch()
		w.source.Write("orders", 0, "x y z")
		w.source.commitInEpoch("stale", 9, 0)
		w.source.commitInEpoch("intact", 6, 0)
		w.awaitCopied("orders")
		time.Sleep(twoGroupPolls)
		w.Equal("a warning", strings.Contains(fmt.Sprint(w.status().Warnings), "leader epoch"), true)
		w.target.expectFindings("old", view.LinkOptions{}, "warning groups-repeat stale", "info topics orders")
		w.source.commitInEpoch("stale", 9, -1)
		time.Sleep(twoGroupPolls)
		w.Equal("the offset", w.target.groupOffset("stale"), 9)
	})
}
