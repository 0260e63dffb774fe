package group

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// member is a member of a group of the classic protocol that nobody but the test keeps alive.
type member struct {
	h          *harness
	group      string
	id         string
	generation int32
}

// join takes a member into a group, which has this one then, and lets it read a topic.
func (h *harness) join(group, topic string, sessionTimeout time.Duration) *member {
	h.t.Helper()
	m := &member{h: h, group: group}
	m.join(topic, sessionTimeout)
	return m
}

// join lets the member join, again if it has an id.
func (m *member) join(topic string, sessionTimeout time.Duration) {
	h, group := m.h, m.group
	h.t.Helper()
	subscription := kmsg.NewConsumerMemberMetadata()
	subscription.Topics = []string{topic}
	request := kmsg.NewPtrJoinGroupRequest()
	request.Version, request.Group, request.ProtocolType = 3, group, "consumer"
	request.MemberID = m.id
	request.SessionTimeoutMillis = int32(sessionTimeout.Milliseconds())
	request.RebalanceTimeoutMillis = request.SessionTimeoutMillis
	request.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}
	joining := h.joinGroup(group, request)
	time.Sleep(4 * time.Second) // the initial delay
	joined := answered[*kmsg.JoinGroupResponse](h, joining)
	if joined.ErrorCode != 0 {
		h.t.Fatal(kafka.Errno(joined.ErrorCode))
	}
	m.id, m.generation = joined.MemberID, joined.Generation
}

func (h *harness) joinGroup(group string, request *kmsg.JoinGroupRequest) *PendingResponse {
	return h.event(group, func(t turn, group *classic.Group) machine.Step {
		return group.Join(t.now, classic.Join{Waiter: t.waiter, Request: request, NewID: "m"})
	})
}

// sync ends the rebalance.
func (m *member) sync() {
	m.h.t.Helper()
	request := kmsg.NewPtrSyncGroupRequest()
	request.Version, request.Group, request.MemberID, request.Generation = 3, m.group, m.id, m.generation
	request.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: []byte("all")}}
	synced := answered[*kmsg.SyncGroupResponse](m.h, m.h.event(m.group, func(t turn, group *classic.Group) machine.Step {
		return group.Sync(t.waiter, request)
	}))
	if synced.ErrorCode != 0 {
		m.h.t.Fatal(kafka.Errno(synced.ErrorCode))
	}
}

// event lets something happen to a group of the classic protocol, which is made if it does not exist.
func (h *harness) event(group string, event func(turn, *classic.Group) machine.Step) *PendingResponse {
	reject := func(err error) kmsg.Response {
		response := kmsg.NewPtrHeartbeatResponse()
		response.ErrorCode = int16(errorCode(err))
		return response
	}
	return h.coordinator.serve(group, reject, func(t turn) (machine.Step, error) {
		if t.slot.group == nil {
			t.put(t.slot, classic.New(group, h.coordinator.options.Config.Classic, t.now))
		}
		return event(t, t.slot.group.(*classic.Group)), nil
	})
}

func TestOffsetsExpireFromTheMomentTheirGroupIsEmpty(t *testing.T) {
	inBubble(t, func(h *harness) {
		m := h.join("g", "a", 30*time.Minute)
		m.sync()
		commit := commitRequest("g", a(0, 5))
		commit.MemberID, commit.Generation = m.id, m.generation
		if codes := h.commit(commit); codes[0] != kafka.None {
			t.Fatal(codes)
		}
		h.mustCommit("simple", a(0, 6))
		time.Sleep(retention - time.Hour) // in which the member's session has ended
		synctest.Wait()
		if got := h.groups(); got["g"] != "Empty" {
			t.Fatalf("groups: %v", got)
		}
		time.Sleep(time.Hour + checkInterval + time.Second)
		h.expect("simple", a(0, 0), none)
		h.expect("g", a(0, 0), at(5)) // it has not been empty for that long
		time.Sleep(30 * time.Minute)
		synctest.Wait()
		h.expect("g", a(0, 0), none)
		if got := h.groups(); len(got) != 0 {
			t.Errorf("groups at the end: %v", got)
		}
	})
}

func TestThePositionOfAnImportLastsAsLongAsItsTopic(t *testing.T) {
	inBubble(t, func(h *harness) {
		const position = kafka.ImportPrefix + "0"
		h.mustCommit(position, a(0, 5))
		time.Sleep(2 * retention)
		h.restart()
		time.Sleep(2 * checkInterval)
		h.expect(position, a(0, 0), at(5))
		h.topics = memoryTopics{}
		h.coordinator.TopicsDeleted()
		time.Sleep(2 * checkInterval)
		synctest.Wait()
		if got := h.groups(); len(got) != 0 {
			t.Errorf("groups after the topic's deletion: %v", got)
		}
	})
}

// The clock starts when the last member goes, whether it says so or falls silent, and a restart does not touch it.
func TestOffsetsOfAConsumerGroupExpireFromTheMomentItIsEmpty(t *testing.T) {
	for name, ending := range map[string]func(h *harness){
		"it leaves":       func(h *harness) { h.expectCode("leaving", h.beat("g", "m", -1).ErrorCode, kafka.None) },
		"it falls silent": func(*harness) { time.Sleep(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				epoch := h.beat("g", "m", 0).MemberEpoch
				commit := commitRequest("g", a(0, 5))
				commit.MemberID, commit.Generation = "m", epoch
				if codes := h.commit(commit); codes[0] != kafka.None {
					t.Fatal(codes)
				}
				for elapsed := time.Duration(0); elapsed < retention-time.Hour; elapsed += 30 * time.Second {
					time.Sleep(30 * time.Second)
					h.expectCode("beat", h.beat("g", "m", epoch).ErrorCode, kafka.None)
				}
				ending(h)
				for range 3 {
					time.Sleep(retention/4 + time.Minute)
					h.restart()
					h.expect("g", a(0, 0), at(5))
				}
				h.mustCommit("g", a(1, 6)) // from outside, later: its own time counts
				time.Sleep(retention/4 - 5*time.Minute)
				synctest.Wait()
				h.expect("g", a(0, 0), at(5))
				time.Sleep(checkInterval + 5*time.Minute)
				synctest.Wait()
				h.expect("g", a(0, 0), none)
				h.expect("g", a(1, 0), at(6))
				time.Sleep(retention)
				synctest.Wait()
				if got := h.groups(); len(got) != 0 {
					t.Errorf("groups at the end: %v", got)
				}
			})
		})
	}
}

// Offsets do not expire during a rebalance.
func TestNothingExpiresWhileMembersRebalance(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.mustCommit("g", a(0, 5))
		m := h.join("g", "a", 30*time.Minute)
		topics := [2]string{"b", "a"}
		for round := range int(2 * retention / (20 * time.Minute)) {
			m.join(topics[round%2], 30*time.Minute) // reads another topic now, and never syncs
			time.Sleep(20*time.Minute - 4*time.Second)
		}
		synctest.Wait()
		h.expect("g", a(0, 0), at(5))
	})
}

func TestAStableGroupKeepsWhatItReads(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.mustCommit("g", a(0, 5), offset{topic: "b", id: topicB, offset: 6})
		m := h.join("g", "a", 30*time.Minute)
		m.sync()
		for elapsed := time.Duration(0); elapsed < retention+time.Hour; elapsed += 20 * time.Minute {
			time.Sleep(20 * time.Minute)
			h.event("g", func(t turn, group *classic.Group) machine.Step {
				request := kmsg.NewPtrHeartbeatRequest()
				request.MemberID, request.Generation = m.id, m.generation
				if err := group.Heartbeat(t.now, request); err != nil {
					h.t.Error(err)
				}
				return t.reply(kmsg.NewPtrHeartbeatResponse())
			})
		}
		synctest.Wait()
		h.expect("g", a(0, 0), at(5))
		h.expect("g", offset{topic: "b", id: topicB}, none)
	})
}

// A restart neither loses offsets nor expires them early.
func TestOffsetExpirySurvivesRestart(t *testing.T) {
	inBubble(t, func(h *harness) {
		m := h.join("g", "a", 10*time.Second)
		m.sync()
		h.mustNotBeEmpty("g")
		time.Sleep(time.Minute) // the session ends
		h.mustCommit("g", a(0, 5))
		h.mustCommit("simple", a(0, 6))
		for range 3 {
			time.Sleep(retention/4 + time.Minute)
			h.restart()
			h.expect("g", a(0, 0), at(5))
			h.expect("simple", a(0, 0), at(6))
		}
		time.Sleep(retention/4 - 5*time.Minute)
		synctest.Wait()
		h.expect("g", a(0, 0), at(5))
		time.Sleep(checkInterval + 5*time.Minute)
		synctest.Wait()
		h.expect("g", a(0, 0), none)
		h.expect("simple", a(0, 0), none)
	})
}

func (h *harness) mustNotBeEmpty(group string) {
	h.t.Helper()
	if got := h.groups(); got[group] == "Empty" || got[group] == "" {
		h.t.Fatalf("groups: %v", got)
	}
}

// Clients of OffsetCommit v2–v4 may say for how long an offset is to be kept.
func TestAClientMaySayHowLongAnOffsetIsKept(t *testing.T) {
	inBubble(t, func(h *harness) {
		short, long := commitRequest("short", a(0, 5)), commitRequest("long", a(0, 6))
		short.Version, short.RetentionTimeMillis = 4, time.Hour.Milliseconds()
		long.Version, long.RetentionTimeMillis = 4, 3*retention.Milliseconds()
		h.commit(short)
		h.commit(long)
		h.restart()
		time.Sleep(time.Hour - time.Minute)
		synctest.Wait()
		h.expect("short", a(0, 0), at(5))
		time.Sleep(2 * checkInterval)
		synctest.Wait()
		h.expect("short", a(0, 0), none)
		time.Sleep(2 * retention)
		synctest.Wait()
		h.expect("long", a(0, 0), at(6))
	})
}

// Deleting a topic deletes its offsets, including those in open transactions.
func TestOffsetsGoWithTheirTopic(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.mustCommit("g", a(0, 5), a(1, 6), offset{topic: "b", id: topicB, offset: 7})
		h.mustCommit("only", a(0, 8))
		if code := h.commitInTransaction("open", a(0, 9)); code != kafka.None {
			t.Fatal(code)
		}
		h.topics = memoryTopics{"b": topicB}
		h.coordinator.TopicsDeleted()
		synctest.Wait()
		want := map[kafka.TopicPartition]fetched{{Topic: "b"}: at(7)}
		if got := h.fetchAll("g"); !maps.Equal(got, want) {
			t.Errorf("offsets of the group: %+v", got)
		}
		if got := h.fetchAll("only"); len(got) != 0 {
			t.Errorf("offsets of the group that had no others: %+v", got)
		}
		h.endTransaction(record.Commit)
		if got := h.fetchAll("open"); len(got) != 0 {
			t.Errorf("offsets of a transaction that was open: %+v", got)
		}
	})
}

// Of a topic that was made anew the old offsets are none, whether they have been removed already or not.
func TestOffsetsOfAnEarlierTopicOfTheNameAreNone(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.mustCommit("g", a(0, 5))
		anew := offset{topic: "a", id: topicA2, partition: 1, offset: 3}
		h.topics = memoryTopics{"a": topicA2}
		h.expect("g", offset{topic: "a", id: topicA2}, none)
		h.mustCommit("g", anew)
		h.restart() // the broker may have been away when the topic went
		want := map[kafka.TopicPartition]fetched{{Topic: "a", Partition: 1}: at(3)}
		if got := h.fetchAll("g"); !maps.Equal(got, want) {
			t.Errorf("offsets of the group: %+v", got)
		}
	})
}

// TestOffsetsOfTopicsThatABrokerHasNotHeardOfStay: a broker takes over a journal, and its metadata lags behind that of the
// coordinator before it.
func TestOffsetsOfTopicsThatABrokerHasNotHeardOfStay(t *testing.T) {
	inBubble(t, func(h *harness) {
		anew := offset{topic: "a", id: topicA2, offset: 3}
		h.mustCommit("g", a(0, 5), offset{topic: "b", id: topicB, offset: 7})
		h.topics = memoryTopics{"a": topicA2, "b": topicB} // the first a is deleted
		h.mustCommit("g", anew)
		h.topics = memoryTopics{"a": topicA}
		h.setNewest(func() error { return kafka.NotController })
		h.restart()
		h.coordinator.TopicsDeleted()
		time.Sleep(3 * checkInterval)
		h.setNewest(func() error {
			h.topics = memoryTopics{"a": topicA2, "b": topicB}
			return nil
		})
		time.Sleep(checkInterval)
		synctest.Wait()
		want := map[kafka.TopicPartition]fetched{{Topic: "a"}: at(3), {Topic: "b"}: at(7)}
		if got := h.fetchAll("g"); !maps.Equal(got, want) {
			t.Errorf("offsets of the group: %+v", got)
		}
		h.setNewest(func() error { h.topics = memoryTopics{"a": topicA2}; return nil })
		h.coordinator.TopicsDeleted()
		synctest.Wait()
		if got := h.fetchAll("g"); len(got) != 1 {
			t.Errorf("offsets of the group once b is deleted: %+v", got)
		}
	})
}
