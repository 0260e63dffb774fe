package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

func (h *harness) streamsSettings(string) streams.Settings {
	return streams.Settings{Intervals: h.intervals, MaxSize: 10}
}

// streamsBeat sends a heartbeat of member m of group g. With epoch 0 it joins, with a topology that reads topic a.
func (h *harness) streamsBeat(epoch int32, want kafka.Errno) {
	h.t.Helper()
	r := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	r.Group, r.MemberID, r.MemberEpoch = "g", "m", epoch
	if epoch == 0 {
		r.RebalanceTimeoutMillis, r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = 60_000, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []records.Subtopology{{SubtopologyID: "0", SourceTopics: []string{"a"}}}}
	}
	h.expectCode("heartbeat", answered[*streams.Response](h, h.coordinator.StreamsHeartbeat(r, machine.Client{})).ErrorCode, want)
}

func (h *harness) describeStreams() kmsg.StreamsGroupDescribeResponseGroup {
	h.t.Helper()
	return answered[*kmsg.StreamsGroupDescribeResponse](h, h.coordinator.StreamsDescribe("g", false)).Groups[0]
}

// restartCompacted starts a coordinator that has only the last record of each key, without tombstones.
func (h *harness) restartCompacted() {
	h.stop()
	var all []coordinator.Record
	last := map[string]int{}
	for rest := h.journal.data; len(rest) > 0; {
		var batch record.Batch
		var it record.Iterator
		batch, rest, _ = record.Next(rest)
		for it.Reset(batch); it.Next(); {
			last[string(it.Record().Key)] = len(all)
			all = append(all, coordinator.Record{Key: it.Record().Key, Value: it.Record().Value})
		}
	}
	h.journal, h.store = &memoryJournal{advanced: func() {}}, &memoryStore{data: map[string][]byte{}}
	for i, one := range all {
		if last[string(one.Key)] == i && one.Value != nil {
			h.journal.Append(nil, []coordinator.Record{one})
		}
	}
	h.start()
}

// KAFKA-20254
//
// Streams groups and compaction: a group that has changed its protocol loads with the new one, and keeps its offsets.
func TestAnEmptyGroupChangesBetweenClassicAndStreamsAndKeepsItsOffsets(t *testing.T) {
	inBubble(t, func(h *harness) {
		joinClassic := func(want kafka.Errno) {
			t.Helper()
			joining := h.coordinator.Join(&kmsg.JoinGroupRequest{
				Version: 3, Group: "g", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000, ProtocolType: "consumer",
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "stream"}},
			}, machine.Client{})
			time.Sleep(3 * time.Second)
			h.expectCode("JoinGroup", answered[*kmsg.JoinGroupResponse](h, joining).ErrorCode, want)
		}
		loadsAs := func(want string) {
			t.Helper()
			time.Sleep(time.Minute) // the member's session ends
			h.restartCompacted()
			if got := h.coordinator.List(&kmsg.ListGroupsRequest{}).Groups; len(got) != 1 || got[0].GroupType != want {
				t.Fatalf("got %+v, want a %s group", got, want)
			}
			h.expect("g", a(0, 0), at(7))
		}
		h.mustCommit("g", a(0, 7))
		for range 2 {
			joinClassic(kafka.None)
			h.streamsBeat(0, kafka.GroupIDNotFound)
			loadsAs("classic")
			h.streamsBeat(0, kafka.None)
			joinClassic(kafka.InconsistentGroupProtocol)
			loadsAs("streams")
			h.expectCode("a consumer", h.beat("g", "c", 0).ErrorCode, kafka.GroupIDNotFound)
		}
		h.expectCode("deletion", int16(h.delete("g")), kafka.None)
		h.restartCompacted()
		if h.journal.end != 0 {
			t.Errorf("the deleted group leaves %d records", h.journal.end)
		}
	})
}

// KAFKA-19661
func TestANewCoordinatorDescribesAStreamsGroupBeforeAnyHeartbeat(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.streamsBeat(2, kafka.GroupIDNotFound)
		h.streamsBeat(0, kafka.None)
		h.restartCompacted()
		if got := h.describeStreams(); got.State != "Stable" || len(got.Members[0].Assignment.ActiveTasks[0].Partitions) != 3 {
			t.Errorf("got %+v", got)
		}
		h.streamsBeat(2, kafka.None)
	})
}

func TestAStreamsGroupKeepsTheOffsetsOfItsInputsWhileItHasMembers(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.intervals.Session = 10 * retention
		other := offset{topic: "b", id: topicB, offset: 1}
		h.mustCommit("g", a(0, 7), other)
		h.streamsBeat(0, kafka.None)
		h.expectCode("a commit from outside", int16(h.commit(commitRequest("g", a(0, 1)))[0]), kafka.UnknownMemberID)
		h.expectCode("OffsetDelete", h.deleteOffsets("g", 0).Topics[0].Partitions[0].ErrorCode, kafka.GroupSubscribedToTopic)
		h.expectCode("deletion", int16(h.delete("g")), kafka.NonEmptyGroup)
		time.Sleep(2 * retention)
		h.expect("g", other, none)
		h.streamsBeat(-1, kafka.None)
		time.Sleep(retention - checkInterval)
		h.expect("g", a(0, 0), at(7))
		time.Sleep(3 * checkInterval)
		synctest.Wait()
		h.expectCode("after the retention", h.describeStreams().ErrorCode, kafka.GroupIDNotFound)
	})
}
