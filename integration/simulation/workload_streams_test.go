//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/internal/tagged"
)

const (
	streamsGroupName = "application"
	streamsSession   = 6 * time.Second
	streamsThreads   = 3

	streamsTaskMoved = "a task of a streams group moved to another member"
)

// streamsApplication is a streams group with a stateless subtopology for each shared topic.
type streamsApplication struct {
	mu      sync.Mutex // guards the fields below, and the claims of the members
	members [streamsThreads]*streamsMember
	lastRun map[string]string // by task: the id of the member that ran it last
	settled bool
}

// streamsMember sends single heartbeats, so that it knows for how long its session is certain to last.
type streamsMember struct {
	*streamsApplication
	a           *actor
	client      *rawClient
	id          string
	coordinator int32 // -1 if unknown

	// The member's claim.
	epoch     int32
	active    []kmsg.TaskIDs
	joined    time.Time
	confirmed time.Time // when its last successful heartbeat was sent
}

// streamsGroup has members join, leave and vanish in a streams group (KIP-1071). No task may be active on two members
// whose sessions last, and after healing all tasks must be active and evenly spread.
func streamsGroup(a *actor) {
	a.set("group.streams.min.session.timeout.ms=1000", setting("group.streams.session.timeout.ms", streamsSession.Milliseconds()),
		"group.streams.min.heartbeat.interval.ms=100", "group.streams.heartbeat.interval.ms=1000",
		setting("group.streams.initial.rebalance.delay.ms", oneOf(a.random, 0, 3000)),
		setting("group.streams.assignment.interval.ms", oneOf(a.random, 0, 1000)))
	g := &streamsApplication{lastRun: map[string]string{}}
	for thread := range streamsThreads {
		a.work(func(a *actor) {
			life := 0
			for ; !a.over(); life++ {
				time.Sleep(upTo(a.random, 3*time.Second))
				g.newMember(a, thread, life).runForAWhile()
			}
			g.newMember(a, thread, life).converge()
		})
	}
}

func (g *streamsApplication) newMember(a *actor, thread, life int) *streamsMember {
	m := &streamsMember{streamsApplication: g, a: a, client: a.rawClient(), id: fmt.Sprint(thread, ".", life), coordinator: -1}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members[thread] = m
	return m
}

func (m *streamsMember) runForAWhile() {
	defer m.client.Close()
	for leave := time.Now().Add(upTo(m.a.random, 25*time.Second)); time.Now().Before(leave) && !m.a.since(healing); {
		_ = m.heartbeat() // it is repeated
		time.Sleep(upTo(m.a.random, 1500*time.Millisecond))
	}
	m.dropTasks()
	if m.a.random.IntN(3) > 0 {
		_, _ = m.send(apitest.StreamsHeartbeat(streamsGroupName, m.id, -1, nil, nil)) // or its session ends
	}
}

func (m *streamsMember) dropTasks() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.epoch, m.active = 0, nil
}

func (m *streamsMember) send(asked *kmsg.StreamsGroupHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	ctx, cancel := request()
	defer cancel()
	if m.coordinator < 0 {
		found, err := (&kmsg.FindCoordinatorRequest{CoordinatorKey: streamsGroupName}).RequestWith(ctx, m.client)
		if err == nil {
			err = kerr.ErrorForCode(found.ErrorCode)
		}
		if err != nil {
			return nil, err
		}
		m.coordinator = found.NodeID
	}
	response, err := asked.RequestWith(ctx, m.client.Broker(int(m.coordinator)))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		m.coordinator = -1
	}
	return response, err
}

func (m *streamsMember) heartbeat() error {
	asked, sent := apitest.StreamsHeartbeat(streamsGroupName, m.id, m.epoch, m.active, nil), time.Now()
	if m.epoch == 0 {
		var topology []apitest.Subtopology
		for _, t := range m.a.sharedTopics() {
			topology = append(topology, apitest.Subtopology{SubtopologyID: t.name, SourceTopics: []string{t.name}})
		}
		asked = apitest.StreamsJoin(streamsGroupName, m.id, topology...)
	}
	m.a.sampleReplicas()
	response, err := m.send(asked)
	switch {
	case err == nil:
		m.accept(response, sent)
		return nil
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.GroupIDNotFound):
		if m.epoch > 0 && m.inSession() {
			m.suspect(m.joined, m.confirmed, "member %s is removed within its session: %v", m.id, err)
		}
		m.dropTasks()
	case errors.Is(err, kerr.FencedMemberEpoch): // it has missed responses
		m.dropTasks()
	}
	m.a.tracef("the heartbeat of %s fails: %v", m.id, err)
	return err
}

func (m *streamsMember) inSession() bool { return time.Since(m.confirmed) < streamsSession }

// accept stops the revoked tasks, and starts the new ones.
func (m *streamsMember) accept(response *kmsg.StreamsGroupHeartbeatResponse, sent time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.epoch == 0 {
		m.joined = sent
	}
	m.epoch, m.confirmed = response.MemberEpoch, sent
	if response.ActiveTasks != nil {
		m.active = response.ActiveTasks
		m.a.tracef("%s runs %v in epoch %d", m.id, m.tasks(), m.epoch)
	}
	for _, task := range m.tasks() {
		for _, other := range m.members {
			if other != nil && other != m && slices.Contains(other.tasks(), task) {
				m.suspect(slices.MinFunc([]time.Time{m.joined, other.joined}, time.Time.Compare),
					slices.MinFunc([]time.Time{sent, other.confirmed}, time.Time.Compare),
					"task %s is active on %s and %s", task, other.id, m.id)
			}
		}
		if last, ran := m.lastRun[task]; ran && last != m.id {
			m.a.reach(streamsTaskMoved, 1)
		}
		m.lastRun[task] = m.id
	}
}

// tasks returns the tasks that no other member may run. It needs mu.
func (m *streamsMember) tasks() []string {
	if !m.inSession() {
		return nil
	}
	return tagged.TaskNames(m.active)
}

// suspect fails the run soon, unless the group's records since a join may be lost, or a replaced coordinator may have
// confirmed a heartbeat.
func (m *streamsMember) suspect(joined, confirmed time.Time, format string, args ...any) {
	if !m.a.hadStaleLeader(offsetsTopic, confirmed) {
		m.a.suspectGroup(streamsGroupName, joined, format, args...)
	}
}

// converge sends heartbeats until the members have shared all tasks evenly.
func (m *streamsMember) converge() {
	defer m.client.Close()
	for begun := time.Now(); ; time.Sleep(time.Second) {
		failure := m.heartbeat()
		err := m.checkSpread()
		if err == nil {
			return
		}
		if time.Since(begun) > wholeTimeout {
			m.a.failf("the streams group has not converged within %v: %v", wholeTimeout, errors.Join(err, failure))
		}
	}
}

func (m *streamsMember) checkSpread() error {
	img, want := m.a.newestImage(), 0
	for _, t := range m.a.sharedTopics() {
		info, _ := img.TopicInfo(t.name)
		want += int(info.PartitionCount)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	running, counts, total := map[string]bool{}, make([]int, streamsThreads), 0
	for i, member := range m.members {
		if member != nil {
			for _, task := range member.tasks() {
				running[task], counts[i], total = true, counts[i]+1, total+1
			}
		}
	}
	if m.settled = m.settled || len(running) == want && total == want && slices.Max(counts)-slices.Min(counts) <= 1; m.settled {
		return nil
	}
	return fmt.Errorf("its members run %v of %d tasks: %v", counts, want, slices.Sorted(maps.Keys(running)))
}
