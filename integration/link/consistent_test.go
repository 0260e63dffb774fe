//go:build integration

package link

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

const (
	jobChangelog = "job-counts-changelog"
	groupWaits   = "COORDINATOR_LOAD_IN_PROGRESS"
	endWaits     = "OFFSET_NOT_AVAILABLE"
)

// linkJob links the topics of the group "job", which has processed two of six orders.
func (w *world) linkJob(edit ...func(*image.Link)) {
	w.Helper()
	w.source.Create(jobChangelog, 1, "cleanup.policy=compact")
	w.source.Create("output", 1)
	w.linkSixOrders(edit...)
	w.processOrders("a b", 2)
	time.Sleep(twoGroupPolls)
}

func (w *world) processOrders(words string, offset int64) {
	w.Helper()
	w.source.Write(jobChangelog, 0, words)
	w.source.Write("output", 0, words)
	w.source.Commit("job", "orders", 0, offset)
}

// withholdTopic is withholdRecords for one topic.
func (w *world) withholdTopic(name string) (release func()) {
	withheld, _ := w.source.Image().TopicInfo(name)
	return rewrite(w, func(_ *kmsg.FetchRequest, response *kmsg.FetchResponse) {
		time.Sleep(100 * time.Millisecond)
		for _, topic := range response.Topics {
			for i := range topic.Partitions {
				if topic.TopicID == withheld.ID || topic.Topic == name {
					topic.Partitions[i].RecordBatches = []byte{}
				}
			}
		}
	})
}

// latestOffset asks once for the end of partition 0, and returns the offset or the error.
func (c *cluster) latestOffset(clientID, topic string) string {
	c.Helper()
	client := c.Client(kgo.SeedBrokers(c.leader(topic, 0).Name+":9092"), kgo.ClientID(clientID))
	defer client.Close()
	request := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}},
	}}}
	response, err := request.RequestWith(c.Ctx(), client.SeedBrokers()[0])
	c.Must(err)
	if code := response.Topics[0].Partitions[0].ErrorCode; code != 0 {
		return kafka.Errno(code).Name()
	}
	return fmt.Sprint(response.Topics[0].Partitions[0].Offset)
}

func (w *world) failOver() (warnings string) {
	w.Helper()
	result, err := w.target.links().Promote(w.Context(), link.Change{Link: "old", Now: true})
	w.Must(err)
	return strings.Join(result.Warnings, "\n")
}

func TestAGroupWaitsForItsChangelogButNotForOtherTopics(t *testing.T) {
	runWith(t, layout{targetNodes: 3}, func(w *world) {
		w.linkJob()
		release := w.withholdTopic(jobChangelog)
		w.processOrders("c d", 4)
		w.source.Commit("jo", "orders", 0, 3)
		w.Equal("the job", w.target.groupOffset("job"), groupWaits)
		w.Equal("another group", w.target.groupOffset("jo"), 3)
		w.Equal("an admin tool", w.target.Committed("job"), "[orders-0@2]")
		groups := w.status().Groups
		w.Equal("the status", []any{groups[0].WaitsFor, groups[1].WaitsFor}, "[[] ["+jobChangelog+"]]")
		w.target.expectFindings("old", view.LinkOptions{}, "warning groups-behind job", "warning not-checked "+jobChangelog,
			"info topics "+jobChangelog+" orders output")

		w.promote("orders")
		w.Equal("after the promotion of its input", w.target.groupOffset("job"), groupWaits)
		w.processOrders("e", 5)
		release()
		w.awaitCopied(jobChangelog)
		w.Equal("its last commit", w.target.groupOffset("job"), 5)
	})
}

func TestAGroupWaitsForAChangelogThatIsNotLinkedYetOrPaused(t *testing.T) {
	runWith(t, layout{target: []string{"firn.link.poll.ms=30000"}}, func(w *world) {
		w.linkSixOrders()
		w.source.Create(jobChangelog, 1)
		w.source.Create("output", 1)
		w.processOrders("a b", 2)
		w.Equal("before the next poll", w.target.groupOffset("job"), groupWaits)
		w.awaitCopied(jobChangelog)
		w.Equal("after it", w.target.groupOffset("job"), 2)
		w.mustChange(w.target.links().Pause(w.Ctx(), link.Change{Link: "old"}))
		w.Equal("while paused", w.target.groupOffset("job"), groupWaits)
		w.promote()
		w.Equal("after the promotion", w.target.groupOffset("job"), 2)
	})
}

// Java's client would fail if it had to wait long for the offsets of assigned partitions.
func TestAMemberOfTheConsumerProtocolJoinsOnlyOnceItCanGetItsOffsets(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_groups_on_both")
		w.linkJob()
		join := func() any {
			request := kmsg.NewConsumerGroupHeartbeatRequest()
			request.Group, request.MemberID, request.RebalanceTimeoutMillis = "job", "m", 30000
			request.SubscribedTopicNames, request.Topics = []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			response, err := request.RequestWith(w.Ctx(), w.target.Client().SeedBrokers()[0])
			w.Must(err)
			return kafka.Errno(response.ErrorCode)
		}
		release := w.withholdRecords()
		w.processOrders("c d", 4)
		w.Equal("while the copy is behind", join(), kafka.CoordinatorLoadInProgress)
		release()
		w.Eventually("afterwards", join, kafka.None)
		defer w.withholdRecords()()
		w.source.Write("orders", 0, "g")
		w.Equal("its offset, without another wait", w.target.groupOffset("job"), 4)
	})
}

func TestCheckRejectsALinkThatLeavesOutAChangelog(t *testing.T) {
	run(t, func(w *world) {
		w.source.fillForCheck("orders", "readers-counts-changelog")
		w.target.expectFindings("old", view.LinkOptions{From: w.source.Seeds, Topics: "orders"},
			"error streams-state readers-counts-changelog", "info topics orders")
	})
}

func TestACopyThatNeverCatchesUpStarvesNobody(t *testing.T) {
	run(t, func(w *world) {
		w.linkSixOrders(func(l *image.Link) { l.Rate = 100_000 })
		client, value, end := w.source.Client(), make([]byte, 100_000), int64(6)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value)
		start := time.Now()
		produce := func() { // stays six seconds ahead of the link
			for ; end < 12+int64(time.Since(start).Seconds()); end++ {
				w.Must(client.ProduceSync(w.Ctx(), &kgo.Record{Topic: "orders", Value: value}).FirstErr())
			}
			w.source.Commit("running", "orders", 0, end)
		}
		produce()
		w.source.Commit("stopped", "orders", 0, 8)
		for _, ask := range []func() string{
			func() string { return w.target.groupOffset("stopped") },
			func() string { return w.target.groupOffset("running") },
			func() string { return w.target.latestOffset("app", "orders") },
		} {
			waits := func() any { produce(); return slices.Contains([]string{groupWaits, endWaits}, ask()) }
			w.Equal("it waits at first", waits(), true)
			w.Eventually("it waits", waits, false)
		}
		w.source.Stop()
		w.failOver()
		w.Equal("the stored offset", w.target.groupOffset("stopped"), 8)
	})
}

func TestTheLatestOffsetWaitsForTheEndOfTheSource(t *testing.T) {
	run(t, func(w *world) {
		w.linkJob()
		release := w.withholdRecords()
		w.processOrders("c d", 4)
		w.Equal("behind", w.target.latestOffset("app", "output"), endWaits)
		w.Equal("firn's commands", w.target.latestOffset("firn", "output"), 2)
		release()
		w.awaitCopied("output", jobChangelog)
		release = w.withholdRecords()
		w.source.Write("output", 0, "e")
		w.Equal("a later client", w.target.latestOffset("later", "output"), endWaits)
		w.Equal("the end as of the first request", w.target.latestOffset("app", "output"), 4)
		w.Equal("its next request", w.target.latestOffset("app", "output"), endWaits)
		release()
		w.awaitCopied("output")

		w.cut()
		w.Equal("without the source", w.target.latestOffset("app", "output"), 5)
		w.Equal("a compacted topic", w.target.latestOffset("app", jobChangelog), endWaits)
		w.mustChange(w.target.links().Pause(w.Ctx(), link.Change{Link: "old"}))
		w.Equal("while paused", w.target.latestOffset("app", jobChangelog), 4)
	})
}

func TestAfterPromoteNowGroupsRepeatTheInputWhoseOutputIsLost(t *testing.T) {
	for _, sourceResponds := range []bool{true, false} {
		run(t, func(w *world) {
			w.linkJob()
			w.source.setShareStart("workers", 3)
			time.Sleep(twoGroupPolls)
			w.withholdTopic("output")
			w.processOrders("c d e", 5)
			w.source.setShareStart("workers", 5)
			w.source.Commit("young", "orders", 0, 5)
			w.target.Commit("moved", "orders", 0, 5)
			time.Sleep(twoGroupPolls)
			w.Equal("before", w.target.groupOffset("job"), 5)
			w.Equal("the status", w.status().Groups[0].HeldBy, "[output]")
			if !sourceResponds {
				w.source.Stop()
				w.target.Crash(machine.LoseNothing)
				w.target.Start()
			}
			warnings := w.failOver()
			w.Equal(warnings, strings.Contains(warnings, "at least once") && strings.HasSuffix(warnings, "not copied: moved"), true)
			time.Sleep(twoGroupPolls)
			w.Equal("the job", w.target.groupOffset("job"), 2)
			w.Equal("a group without earlier offsets", w.target.groupOffset("young"), 0)
			w.Equal("the share group", w.target.takeShared("workers"), "3:d 4:e 5:f")
		})
	}
}

// The source writes the markers of a transaction one by one, so its offsets can be visible before its output.
func TestOffsetsWaitForTheMarkersOfTheirOutput(t *testing.T) {
	run(t, func(w *world) {
		w.linkJob()
		w.source.begin("job", "output", "c d")
		w.source.Commit("job", "orders", 0, 4)
		time.Sleep(twoGroupPolls)
		w.source.Stop()
		w.failOver()
		w.Equal("the output", w.target.Read("output", readCommitted), "0:a 1:b")
		w.Equal("the job", w.target.groupOffset("job"), 2)
	})
}

func TestACommitInOnePartitionDoesNotLeaveTheOthersAtOlderOffsets(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_groups_on_both")
		w.linkJob()
		release := w.withholdTopic("output")
		w.processOrders("c d", 4)
		w.target.Commit("job", "orders", 1, 0)
		w.Equal("the other partition", w.target.groupOffset("job"), 4)
		release()
		w.promote()
		w.source.Stop()
		w.Equal("after the promotion", w.target.Committed("job"), "[orders-0@4 orders-1@0]")
	})
}

func TestAGroupThatTheSourceDeletesIsDeletedUnlessItWasUsedHere(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_stopped")
		w.source.Create("gone", 1)
		w.linkSixOrders()
		for _, group := range []string{"polled", "asked", "used"} {
			w.source.Commit(group, "orders", 0, 4)
		}
		w.source.Commit("of-gone", "gone", 0, 0)
		w.source.setShareStart("workers", 4)
		time.Sleep(twoGroupPolls)
		w.target.Commit("used", "orders", 1, 0)
		w.source.DeleteTopic("gone")
		deleted, err := w.source.Admin().DeleteGroups(w.Ctx(), "polled", "asked", "used", "workers", "of-gone")
		w.Must(err, deleted.Error())
		w.Equal("before the next poll", w.target.groupOffset("asked"), -1)
		w.Equal("a deleted topic", w.target.Committed("of-gone"), "[gone-0@0]")
		time.Sleep(twoGroupPolls)
		listed, err := w.target.Admin().ListGroups(w.Ctx())
		w.Must(err)
		w.Equal("groups", listed.Groups(), "[of-gone used]")
		w.Equal("used", w.target.Committed("used"), "[orders-0@4 orders-1@0]")
	})
}

func TestAnExistingTopicIsLinkedOnlyOnceAllCoordinatorsKnowTheLink(t *testing.T) {
	runWith(t, layout{targetNodes: 3, target: []string{"offsets.topic.replication.factor=1"}}, func(w *world) {
		w.source.fillForCheck("orders")
		w.target.Create("orders", 1)
		w.target.Commit("other", "orders", 0, 0)
		coordinator := w.target.leader(kafka.GroupMetadataTopic, 0)
		coordinator.Stop()
		time.Sleep(twoGroupPolls)
		w.link()
		w.Equal("the topic is skipped", strings.Contains(fmt.Sprint(w.status().Skipped), "coordinator has not learned"), true)
		coordinator.Start()
		w.awaitCopied("orders")
		w.Equal("the offset", w.target.groupOffset("readers"), 1)
	})
}

func TestAShareGroupWithoutLagRepeatsNothingAlthoughItsStartOffsetTrails(t *testing.T) {
	run(t, func(w *world) {
		w.linkSixOrders()
		rewrite(w, func(_ *kmsg.DescribeShareGroupOffsetsRequest, response *kmsg.DescribeShareGroupOffsetsResponse) {
			for _, group := range response.Groups {
				for _, topic := range group.Topics {
					topic.Partitions[0].StartOffset = 4
				}
			}
		})
		w.source.setShareStart("finished", 6)
		w.source.setShareStart("lagging", 5)
		w.Equal("without lag", w.target.takeShared("finished"), "")
		time.Sleep(time.Minute + twoGroupPolls) // the link polls it without lag, and then with lag: that is no activity
		w.source.Write("orders", 0, "g")
		w.Equal("its next record", w.target.takeShared("finished"), "6:g")
		w.Equal("with lag", w.target.takeShared("lagging"), "4:e 5:f 6:g")
	})
}
