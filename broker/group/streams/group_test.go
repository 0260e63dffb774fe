package streams

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/streams/topology"
	"github.com/firnlog/firn/internal/kafka"
)

func pair() (a, b *thread) { return &thread{id: "a"}, &thread{id: "b"} }

func TestATaskMovesOnlyAfterItsOwnerHasRevokedIt(t *testing.T) {
	w := newWorld(t, 2)
	a, b := pair()
	w.expect(a, "[0 1] []")
	w.expect(b, "[] []")
	w.expect(a, "[0] []")
	w.expect(a, "[0] []", withoutTasks)
	w.expect(b, "[] []")
	w.expectState("Reconciling")
	w.expect(a, "[0] []")
	w.expect(b, "[1] []")
	w.expectState("Stable")
	w.failAppends = true
	if r := w.beat(a); r.ActiveTasks != nil || r.PartitionsByUserEndpoint != nil {
		t.Errorf("a stable member gets %+v", r)
	}
}

func TestATaskChangesItsRoleWithoutLeavingTheMember(t *testing.T) {
	w := newWorld(t, 2)
	a, b := pair()
	w.settings.Standbys = 1
	w.expect(a, "[0 1] []")
	w.expect(b, "[] [0]")
	w.expect(a, "[0] [1]")
	w.settle(a, b)
	w.beat(a, inEpoch(-1))
	w.send(b) // the response is lost
	w.expect(b, "[0 1] []")
}

func TestAssignmentsWaitForTheDelayAndTheInterval(t *testing.T) {
	w := newWorld(t, 2)
	a, b := pair()
	w.settings.InitialDelay, w.settings.Assignment = 3*time.Second, time.Second
	w.expect(a, "[] [] status 5")
	w.sleep(2 * time.Second)
	w.expect(b, "[] [] status 5")
	w.expectState("Assigning")
	w.sleep(time.Second)
	w.expectState("Reconciling")
	w.expect(a, "[0] []")
	w.beat(b, inEpoch(-1))
	w.expect(a, "[0] [] status 5")
	w.sleep(time.Second)
	w.expect(a, "[0 1] []")
}

func TestAMemberThatDoesNotRevokeIsRemoved(t *testing.T) {
	w := newWorld(t, 2)
	a, b := pair()
	w.beat(a)
	w.beat(b)
	for range 3 {
		w.beat(a, withoutTasks)
		w.expect(b, "[] []")
		w.sleep(10 * time.Second)
	}
	w.rejects(a, kafka.UnknownMemberID)
	w.expect(b, "[0 1] []")
	w.sleep(w.settings.Session)
	w.expectState("Empty")
}

func TestAStaticMemberRestartsWithoutARebalance(t *testing.T) {
	w := newWorld(t, 2)
	w.settings.MaxSize = 2
	old, next, b := &thread{id: "a1", instance: new("i")}, &thread{id: "a2", instance: new("i")}, &thread{id: "b"}
	w.settle(old, b)
	epoch := b.epoch
	w.rejects(&thread{id: "c"}, kafka.GroupMaxSizeReached)
	w.rejects(next, kafka.UnreleasedInstanceID)
	w.beat(old, inEpoch(-2))
	w.expect(b, "[1] []")
	w.rejects(&thread{id: "b", instance: new("i")}, kafka.InvalidRequest)
	w.expect(next, "[0] []")
	if next.epoch != epoch {
		t.Errorf("the epoch went from %d to %d", epoch, next.epoch)
	}
	w.rejects(old, kafka.FencedInstanceID, inEpoch(epoch))
}

func TestReportedOffsetsAttractATask(t *testing.T) {
	w := newWorld(t, 1)
	a, b := pair()
	w.settings.InitialDelay = time.Second
	w.beat(a)
	w.beat(b, func(r *request) { r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Offset: 7}} })
	w.beat(b, func(r *request) { r.TaskEndOffsets = []kmsg.TaskOffset{} })
	w.sleep(time.Second)
	w.expect(b, "[0] []")
}

func TestInvalidHeartbeatsChangeNothing(t *testing.T) {
	w := newWorld(t, 2)
	a, b := pair()
	w.beat(a)
	for _, modify := range []func(*request){
		withoutTasks, inEpoch(0), inEpoch(-2), inEpoch(-3),
		func(r *request) { r.MemberID = "" },
		func(r *request) { r.MemberEpoch = 1 },
		func(r *request) { r.RebalanceTimeoutMillis = -1 },
		func(r *request) { r.ActiveTasks = a.active },
		func(r *request) { r.TaskOffsets = make([]kmsg.TaskOffset, topology.MaxTasks+1) },
		func(r *request) { r.ClientTags = make([]kmsg.StreamsGroupHeartbeatRequestClientTag, maxClientTags+1) },
	} {
		w.rejects(b, kafka.InvalidRequest, modify)
	}
	w.rejects(a, kafka.InvalidRequest, func(r *request) { r.WarmupTasks = nil })
	w.rejects(a, kafka.InvalidRequest, func(r *request) { r.ActiveTasks[0].Partitions = []int32{2} })
	w.rejects(a, kafka.InvalidRequest, func(r *request) { r.ActiveTasks[0].SubtopologyID = "1" })
}

func TestTaskOffsetsWithAnOverlongIDAreRejected(t *testing.T) {
	w, a := newWorld(t, 1), &thread{id: "a"}
	offsets := []kmsg.TaskOffset{{SubtopologyID: strings.Repeat("0", topology.MaxIDBytes+1)}}
	w.rejects(a, kafka.InvalidRequest, func(r *request) { r.TaskOffsets = offsets })
	w.rejects(a, kafka.InvalidRequest, func(r *request) { r.TaskEndOffsets = offsets })
}

func TestARemovedMemberThatRejoinsCannotCommitForItsFormerTasks(t *testing.T) {
	w := newWorld(t, 2)
	a, b := pair()
	w.settle(a, b)
	w.settings.Assignment = time.Minute
	former := machine.Committer{MemberID: "b", Generation: b.epoch, Transactional: true}
	w.sleep(30 * time.Second)
	w.beat(a)
	w.sleep(20 * time.Second)
	w.rejects(b, kafka.UnknownMemberID)
	b.reset()
	w.expect(b, "[] [] status 5") // in its former epoch, because the next assignment has to wait
	standIn := &thread{id: "B"}   // the assignor prefers the lower id
	w.beat(standIn)
	w.sleep(10 * time.Second)
	w.expect(standIn, "[1] []")
	check, err := w.group.CheckCommit(w.now, former)
	if check != nil {
		err = check("in", kafka.TopicID{}, 1)
	}
	if kafka.CodeOf(err) != kafka.StaleMemberEpoch {
		t.Errorf("a commit for the task of another member: %v", err)
	}
}

func TestOnlyAnEmptyGroupChangesItsTopology(t *testing.T) {
	w := newWorld(t, 2)
	a, b := pair()
	other := func(r *request) { r.Topology.Subtopologies[0].SourceTopics = []string{"absent"} }
	w.beat(a)
	w.rejects(b, kafka.InvalidRequest, other)
	w.beat(a, inEpoch(-1))
	w.expect(b, "[] [] status 1", other)
	w.group = w.load()
	w.rejects(a, kafka.InvalidRequest)
}

func TestMissingClientTagsAreReportedFromVersion1(t *testing.T) {
	w, a := newWorld(t, 1), &thread{id: "a"}
	w.settings.RequiredTags = []string{"zone"}
	w.expect(a, "[0] [] status 6")
	w.expect(a, "[0] []", func(r *request) { r.Version = 0 })
	w.expect(a, "[0] []", func(r *request) { r.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone"}} })
}

// KAFKA-19779
func TestAnEarlierEpochCommitsForTheTasksOfThatEpoch(t *testing.T) {
	w := newWorld(t, 2)
	a, b := pair()
	w.settle(a, b)
	earlier := a.epoch
	w.beat(b, inEpoch(-1))
	w.expect(a, "[0 1] []")
	w.group = w.load()
	for _, transactional := range []bool{false, true} {
		for _, c := range []struct {
			epoch     int32
			topic     string
			partition int32
			want      error
		}{
			{earlier, "in", 0, nil}, {earlier, "in", 1, kafka.StaleMemberEpoch}, {earlier, "log", 0, kafka.StaleMemberEpoch},
			{a.epoch, "in", 1, nil}, {a.epoch + 1, "in", 0, kafka.StaleMemberEpoch}, {-1, "in", 0, kafka.StaleMemberEpoch},
		} {
			check, err := w.group.CheckCommit(w.now, machine.Committer{MemberID: "a", Generation: c.epoch, Transactional: transactional, Version: 9})
			if check != nil {
				err = check(c.topic, kafka.TopicID{}, c.partition)
			}
			if err != c.want {
				t.Errorf("%+v, transactional %v: %v", c, transactional, err)
			}
		}
	}
}

// KAFKA-19233
func TestAFencedMemberRejoinsWithEpochZero(t *testing.T) {
	w, a := newWorld(t, 2), &thread{id: "a"}
	w.beat(a)
	w.rejects(a, kafka.FencedMemberEpoch, inEpoch(a.epoch+1))
	w.rejects(a, kafka.FencedMemberEpoch, inEpoch(a.epoch-1))
	a.reset()
	w.expect(a, "[0 1] []")
}

// KAFKA-20782
func TestThreadsBehindOneEndpointShareAnEntry(t *testing.T) {
	w, endpoint := newWorld(t, 3), &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: 80}
	a1, a2, b := &thread{id: "a1", endpoint: endpoint}, &thread{id: "a2", endpoint: endpoint}, &thread{id: "b"}
	w.settings.Standbys = 1
	w.settle(a1, a2, b)
	got := w.beat(b, func(r *request) { r.EndpointInformationEpoch = 0 }).PartitionsByUserEndpoint
	if len(got) != 1 || len(got[0].ActivePartitions[0].Partitions) != 2 || len(got[0].StandbyPartitions[0].Partitions) != 1 {
		t.Fatalf("got %+v", got)
	}
	if got := w.beat(b).PartitionsByUserEndpoint; got != nil {
		t.Errorf("an unchanged list is sent again: %+v", got)
	}
	w.beat(a1, inEpoch(-1))
	w.group = w.load()
	if got := w.beat(b).PartitionsByUserEndpoint; len(got) != 1 || len(got[0].ActivePartitions[0].Partitions) != 1 {
		t.Errorf("a new coordinator sends %+v", got)
	}
	w.beat(a2, inEpoch(-1))
	if got := w.beat(b).PartitionsByUserEndpoint; got == nil || len(got) > 0 {
		t.Errorf("without endpoints the list is %#v", got)
	}
}

func TestMoreSourcePartitionsRevokeTheTasksUntilTheChangelogFits(t *testing.T) {
	w, a := newWorld(t, 2), &thread{id: "a"}
	w.expect(a, "[0 1] []")
	w.topics = &partitionCounts{"in": 3, "log": 2}
	if detail := w.expect(a, "[] [] status 2").Status[0].StatusDetail; !strings.Contains(detail, "log has 2 partitions, but the topology needs 3") {
		t.Error(detail)
	}
	w.expectState("NotReady")
	w.topics = &partitionCounts{"in": 3}
	if missing := w.expect(a, "[] [] status 3").Missing; len(missing) != 1 || missing[0].NumPartitions != 3 {
		t.Errorf("missing: %+v", missing)
	}
	w.topics = &partitionCounts{"in": 3, "log": 3}
	w.expect(a, "[0 1 2] []")
	w.topics = &partitionCounts{"in": 1, "log": 1}
	w.expect(a, "[0] []")
}

func TestAShutdownRequestReachesAllMembersUntilTheGroupIsEmpty(t *testing.T) {
	w := newWorld(t, 1)
	a, b := pair()
	w.settle(a, b)
	w.beat(b, inEpoch(-1), func(r *request) { r.ShutdownApplication = true })
	w.group = w.load()
	w.expect(a, "[0] [] status 4")
	w.expect(b, "[] [] status 4")
	w.beat(a, inEpoch(-1))
	w.beat(b, inEpoch(-1))
	w.expect(a, "[0] []")
}
