//go:build integration

package groups

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// describeClassic asks for a group of the classic protocol.
func describeClassic(s *testbed.Scenario, group string) kmsg.DescribeGroupsResponseGroup {
	s.Helper()
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = []string{group}
	response := testbed.Try(request.RequestWith(s.Ctx(), s.Client())).OrFail(s.T)
	return response.Groups[0]
}

// joinClassic starts a member of the classic protocol. It commits what it gives up, and nothing in between: where kgo
// commits by itself it waits for a mutex while the group rebalances, which would keep time from passing.
func (l *groupLedger) joinClassic(name, group string, options ...kgo.Opt) *groupMember {
	l.s.Helper()
	return l.joinWith(name, group, append([]kgo.Opt{kgo.DisableAutoCommit()}, options...)...)
}

// had lists the partitions of a member.
func (l *groupLedger) had(m *groupMember) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	owned := maps.Clone(l.owners)
	maps.DeleteFunc(owned, func(_ string, owner *groupMember) bool { return owner != m })
	return slices.Sorted(maps.Keys(owned))
}

// Members of one group share a topic, another group gets all of it; who comes too late idles, and takes over.
//
//suite:race
func TestClassicGroupSharesTopic(t *testing.T) {
	for name, balancer := range map[string]kgo.GroupBalancer{
		"eager": kgo.RangeBalancer(), "cooperative": kgo.CooperativeStickyBalancer(),
	} {
		t.Run(name, func(t *testing.T) {
			testbed.InScenario(t, 30, nil, func(s *testbed.Scenario) {
				shareTopic(s, (*groupLedger).joinClassic, kgo.Balancers(balancer))
				if described := describeClassic(s, "g"); described.State != "Empty" || len(described.Members) > 0 {
					t.Errorf("the group that all have left is %+v", described)
				}
			})
		})
	}
}

// A group outlives its broker: its members go on in their generation, with what they had, and nothing that was committed
// is read again.
func TestClassicGroupSurvivesBrokerRestart(t *testing.T) {
	for _, what := range []machine.Loss{machine.LoseNothing, machine.LoseSome, machine.LoseAllUnsynced} {
		t.Run(what.String(), func(t *testing.T) {
			testbed.InScenario(t, 31, nil, func(s *testbed.Scenario) {
				s.CreateTopic("events", 4, nil)
				produceToAll(s, "events", 4, 5)
				group, topic := newGroupLedger(s), kgo.ConsumeTopics("events")
				a := group.joinClassic("a", "g", topic)
				b := group.joinClassic("b", "g", topic)
				group.expectShares([]int{2, 2}, a, b)
				group.expectRead(20)
				s.Sleep(10 * time.Second)
				before := describeClassic(s, "g")
				s.Crash(what)
				produceToAll(s, "events", 4, 5)
				group.expectRead(40)
				s.Sleep(20 * time.Second)
				if after := describeClassic(s, "g"); before.State != "Stable" || fmt.Sprint(before) != fmt.Sprint(after) {
					t.Errorf("the group was\n%+v\nand is\n%+v", before, after)
				}
				a.leave()
				b.leave()
				s.Crash(what)
				c := group.joinClassic("c", "g", topic)
				group.expectShares([]int{4}, c)
				produceToAll(s, "events", 4, 5)
				group.expectRead(60)
				c.leave()
			})
		})
	}
}

// A static member that restarts within its session finds its partitions where it left them, and nobody else notices.
//
// A pitfall for brokers: a static member causes a rebalance when it restarts, or exists twice. Correct behaviour: The
// instance gets a new member id without a rebalance, and the old one is fenced. Static members leave by instance id.
func TestClassicGroupStaticMembersRejoin(t *testing.T) {
	testbed.InScenario(t, 32, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 4, nil)
		group, topic := newGroupLedger(s), kgo.ConsumeTopics("events")
		a := group.joinClassic("a", "g", topic, kgo.InstanceID("i"))
		b := group.joinClassic("b", "g", topic, kgo.InstanceID("j"))
		group.expectShares([]int{2, 2}, a, b)
		for range 2 {
			s.Sleep(10 * time.Second)
			before, assignments := group.had(a), memberAssignments(describeClassic(s, "g"))
			a.leave()
			s.Sleep(20 * time.Second)
			group.expectShares([]int{2}, b)
			a = group.joinClassic("again", "g", topic, kgo.InstanceID("i"))
			group.expectShares([]int{2, 2}, a, b)
			if after := group.had(a); !slices.Equal(before, after) {
				t.Errorf("it had %v and has %v", before, after)
			}
			if after := memberAssignments(describeClassic(s, "g")); !maps.Equal(assignments, after) {
				t.Errorf("the group was assigned\n%q\nand is\n%q", assignments, after)
			}
		}
		a.leave()
		s.Sleep(time.Minute) // it does not come back
		group.expectShares([]int{4}, b)
		b.leave()
	})
}

// memberAssignments are those of a group by instance.
func memberAssignments(group kmsg.DescribeGroupsResponseGroup) map[string]string {
	assignments := map[string]string{}
	for _, m := range group.Members {
		assignments[*m.InstanceID] = string(m.MemberAssignment)
	}
	return assignments
}

// The only static member is away, and the broker with it: it gets in when both are back.
func TestClassicGroupStaticMemberRejoinsAfterBrokerRestart(t *testing.T) {
	testbed.InScenario(t, 33, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 2, nil)
		group, topic := newGroupLedger(s), kgo.ConsumeTopics("events")
		for range 3 {
			m := group.joinClassic("m", "g", topic, kgo.InstanceID("i"))
			s.Sleep(time.Second) // it may still be waiting to join
			s.Crash(machine.LoseSome)
			group.expectShares([]int{2}, m)
			m.leave()
		}
	})
}

// Members that vanish are found out, and the partitions go to the one that is left.
func TestClassicGroupRemovesVanishedMembers(t *testing.T) {
	testbed.InScenario(t, 34, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 4, nil)
		group, topic := newGroupLedger(s), kgo.ConsumeTopics("events")
		session := kgo.SessionTimeout(10 * time.Second)
		a := group.joinClassic("a", "g", topic, session)
		// Whoever leaves as a static member does not say so.
		b := group.joinClassic("b", "g", topic, session, kgo.InstanceID("b"))
		c := group.joinClassic("c", "g", topic, session, kgo.InstanceID("c"))
		group.expectShares([]int{1, 1, 2}, a, b, c)
		b.leave()
		c.leave()
		s.Sleep(30 * time.Second)
		group.expectShares([]int{4}, a)
		a.leave()
	})
}
