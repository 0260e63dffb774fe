//go:build integration

package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// groupLedger is what the members of one group say: which partitions they have, and what they have read.
type groupLedger struct {
	s *testbed.Scenario

	mu     sync.Mutex // guards the fields below
	owners map[string]*groupMember
	read   map[string]int // how often each record was read
}

// groupMember is one member: a client that reads until it is closed.
type groupMember struct {
	name   string
	client *kgo.Client
	ledger *groupLedger
	done   chan struct{}
}

func newGroupLedger(s *testbed.Scenario) *groupLedger {
	return &groupLedger{s: s, owners: map[string]*groupMember{}, read: map[string]int{}}
}

// join starts a member of the consumer protocol.
func (l *groupLedger) join(name, group string, options ...kgo.Opt) *groupMember {
	l.s.Helper()
	return l.joinWith(name, group, append([]kgo.Opt{
		kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()),
	}, options...)...)
}

// joinWith starts a member of either protocol.
func (l *groupLedger) joinWith(name, group string, options ...kgo.Opt) *groupMember {
	l.s.Helper()
	m := &groupMember{name: name, ledger: l, done: make(chan struct{})}
	m.client = l.s.Client(append([]kgo.Opt{
		kgo.ClientID(name), kgo.ConsumerGroup(group), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			l.own(m, assigned)
		}),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, revoked map[string][]int32) {
			if err := client.CommitUncommittedOffsets(ctx); err != nil {
				l.s.Errorf("member %s commits what it has to give up: %v", name, err)
			}
			l.disown(m, revoked)
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { l.disown(m, lost) }),
	}, options...)...)
	go func() {
		defer close(m.done)
		for {
			fetches := m.client.PollFetches(context.Background())
			if fetches.IsClientClosed() {
				return
			}
			fetches.EachRecord(l.note)
		}
	}()
	return m
}

func (l *groupLedger) own(m *groupMember, assigned map[string][]int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for topic, partitions := range assigned {
		for _, partition := range partitions {
			tp := fmt.Sprintf("%s-%d", topic, partition)
			if owner, taken := l.owners[tp]; taken && owner != m {
				l.s.Errorf("member %s gets %s, which member %s has", m.name, tp, owner.name)
			}
			l.owners[tp] = m
		}
	}
}

func (l *groupLedger) disown(m *groupMember, gone map[string][]int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for topic, partitions := range gone {
		for _, partition := range partitions {
			if tp := fmt.Sprintf("%s-%d", topic, partition); l.owners[tp] == m {
				delete(l.owners, tp)
			}
		}
	}
}

func (l *groupLedger) note(record *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.read[fmt.Sprintf("%s-%d@%d", record.Topic, record.Partition, record.Offset)]++
}

// shares lists how many partitions the members have, fewest first.
func (l *groupLedger) shares(members ...*groupMember) []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	var shares []int
	for _, m := range members {
		count := 0
		for _, owner := range l.owners {
			if owner == m {
				count++
			}
		}
		shares = append(shares, count)
	}
	slices.Sort(shares)
	return shares
}

// expectShares waits until the members have so many partitions.
func (l *groupLedger) expectShares(want []int, members ...*groupMember) {
	l.s.Helper()
	l.s.WaitUntil(fmt.Sprintf("shares of %v", want), func() bool { return slices.Equal(l.shares(members...), want) })
}

// expectRead waits until count records have been read, each just once.
func (l *groupLedger) expectRead(count int) {
	l.s.Helper()
	l.s.WaitUntil(fmt.Sprintf("%d records are read", count), func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.read) == count
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	for record, times := range l.read {
		if times > 1 {
			l.s.Errorf("%s was read %d times", record, times)
		}
	}
}

// leave closes a member: it leaves the group.
func (m *groupMember) leave() {
	m.client.Close()
	<-m.done
}

// leaveForAWhile closes a static member as librdkafka and the Java client do it. kgo forgets to say which instance
// leaves, and is not heard.
func (m *groupMember) leaveForAWhile(group, instance string) {
	s := m.ledger.s
	memberID, _ := m.client.GroupMetadata()
	m.leave()
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.InstanceID, request.MemberEpoch = group, memberID, &instance, -2
	response := testbed.Try(request.RequestWith(s.Ctx(), s.Client())).OrFail(s.T)
	s.Must(kerr.ErrorForCode(response.ErrorCode))
}

func produceToAll(s *testbed.Scenario, topic string, partitions int32, each int) {
	s.Helper()
	producer := s.Client()
	var list []*kgo.Record
	for n := range each {
		for partition := range partitions {
			list = append(list, &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Appendf(nil, "%d", n)})
		}
	}
	s.Produce(producer, list...)
}

// describeConsumers asks for a group of the consumer protocol.
func describeConsumers(s *testbed.Scenario, group string) kmsg.ConsumerGroupDescribeResponseGroup {
	s.Helper()
	request := kmsg.NewPtrConsumerGroupDescribeRequest()
	request.Groups = []string{group}
	response := testbed.Try(request.RequestWith(s.Ctx(), s.Client())).OrFail(s.T)
	return response.Groups[0]
}

// Members of one group share a topic, another group gets all of it; who comes too late idles, and takes over.
//
//suite:race
func TestConsumerGroupSharesTopic(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		shareTopic(s, (*groupLedger).join)
		if state := describeConsumers(s, "g").State; state != "Empty" {
			t.Errorf("the group that all have left is %s", state)
		}
	})
}

// A group outlives its broker: its members go on in their epochs, with what they had.
func TestConsumerGroupSurvivesBrokerRestart(t *testing.T) {
	for _, what := range []machine.Loss{machine.LoseNothing, machine.LoseSome, machine.LoseAllUnsynced} {
		t.Run(what.String(), func(t *testing.T) {
			testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
				s.CreateTopic("events", 4, nil)
				produceToAll(s, "events", 4, 5)
				group := newGroupLedger(s)
				a, b := group.join("a", "g", kgo.ConsumeTopics("events")), group.join("b", "g", kgo.ConsumeTopics("events"))
				group.expectShares([]int{2, 2}, a, b)
				group.expectRead(20)
				s.Sleep(10 * time.Second) // both commit, and neither has anything to say
				before := describeConsumers(s, "g")
				s.Crash(what)
				produceToAll(s, "events", 4, 5)
				group.expectRead(40)
				s.Sleep(20 * time.Second)
				after := describeConsumers(s, "g")
				if before.State != "Stable" || after.State != "Stable" || before.Epoch != after.Epoch {
					t.Errorf("the group was %s in epoch %d and is %s in %d", before.State, before.Epoch, after.State, after.Epoch)
				}
				for i := range before.Members {
					if before.Members[i].MemberID != after.Members[i].MemberID {
						t.Errorf("member %s has become %s", before.Members[i].MemberID, after.Members[i].MemberID)
					}
				}
				a.leave()
				b.leave()
			})
		})
	}
}

// TestConsumerGroupSubscribesByPattern: a member that subscribes to an expression gets new topics without doing anything.
//
// Subscription patterns are validated, match whole names, and include topics created later.
func TestConsumerGroupSubscribesByPattern(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		for _, topic := range []string{"topic-1", "topic-2", "other"} {
			s.CreateTopic(topic, 1, nil)
		}
		group := newGroupLedger(s)
		a := group.join("a", "g", kgo.ConsumeRegex(), kgo.ConsumeTopics("^topic.*"))
		group.expectShares([]int{2}, a)
		described := describeConsumers(s, "g").Members[0]
		if regex := described.SubscribedTopicRegex; regex == nil || *regex == "" {
			t.Fatalf("the client resolves its expression itself: %+v", described)
		}
		s.CreateTopic("topic-3", 2, nil)
		group.expectShares([]int{4}, a)
		a.leave()
	})
}

// A static member that restarts in its session finds its partitions where it left them, and nobody else notices.
func TestConsumerGroupStaticMembersRejoin(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 4, nil)
		group, topic := newGroupLedger(s), kgo.ConsumeTopics("events")
		a := group.join("a", "g", topic, kgo.InstanceID("i"))
		b := group.join("b", "g", topic)
		group.expectShares([]int{2, 2}, a, b)
		had := func(m *groupMember) []string {
			group.mu.Lock()
			defer group.mu.Unlock()
			owned := maps.Clone(group.owners)
			maps.DeleteFunc(owned, func(_ string, owner *groupMember) bool { return owner != m })
			return slices.Sorted(maps.Keys(owned))
		}
		s.Sleep(10 * time.Second)
		before, epoch := had(a), describeConsumers(s, "g").Epoch
		a.leaveForAWhile("g", "i")
		s.Sleep(20 * time.Second)
		group.expectShares([]int{2}, b)
		again := group.join("again", "g", topic, kgo.InstanceID("i"))
		group.expectShares([]int{2, 2}, again, b)
		if after := had(again); !slices.Equal(before, after) {
			t.Errorf("it had %v and has %v", before, after)
		}
		if after := describeConsumers(s, "g").Epoch; after != epoch {
			t.Errorf("the group has gone from epoch %d to %d", epoch, after)
		}
		again.leaveForAWhile("g", "i")
		s.Sleep(time.Minute) // it does not come back
		group.expectShares([]int{4}, b)
		b.leave()
	})
}

// A live group goes over to the consumer protocol with its first member of that, and back with the last: nothing is
// read twice, and no partition has two readers.
func TestConsumerGroupMigratesBetweenProtocols(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 4, nil)
		produceToAll(s, "events", 4, 5)
		group, topic := newGroupLedger(s), kgo.ConsumeTopics("events")
		old := group.joinWith("old", "g", topic)
		group.expectShares([]int{4}, old)
		group.expectRead(20)
		s.Sleep(10 * time.Second)

		next := group.join("next", "g", topic)
		group.expectShares([]int{2, 2}, old, next)
		described := describeConsumers(s, "g")
		if described.State != "Stable" || len(described.Members) != 2 {
			t.Errorf("the group of both protocols is %s and has %d members", described.State, len(described.Members))
		}
		produceToAll(s, "events", 4, 5)
		group.expectRead(40)
		s.Sleep(10 * time.Second)
		old.leave()
		group.expectShares([]int{4}, next)

		again := group.joinWith("again", "g", topic)
		group.expectShares([]int{2, 2}, again, next)
		produceToAll(s, "events", 4, 5)
		group.expectRead(60)
		s.Sleep(10 * time.Second)
		next.leave()
		group.expectShares([]int{4}, again)
		groups := testbed.Try(s.Admin().DescribeGroups(s.Ctx(), "g")).OrFail(s.T)
		if g := groups["g"]; g.Err != nil || g.State != "Stable" || len(g.Members) != 1 {
			t.Errorf("the group of one classic member is %+v", g)
		}
		produceToAll(s, "events", 4, 5)
		group.expectRead(80)
		again.leave()
	})
}

// alterGroup sets settings of a group, given as names and values; an empty value takes one back.
func alterGroup(s *testbed.Scenario, client *kgo.Client, group string, settings ...string) int16 {
	s.Helper()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceType(32), group
	for i := 0; i < len(settings); i += 2 {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: settings[i], Op: kmsg.IncrementalAlterConfigOpSet, Value: &settings[i+1],
		}
		if settings[i+1] == "" {
			change.Op, change.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		}
		resource.Configs = append(resource.Configs, change)
	}
	request.Resources = append(request.Resources, resource)
	return testbed.Try(request.RequestWith(s.Ctx(), client)).OrFail(s.T).Resources[0].ErrorCode
}

// heartbeatOf is a heartbeat of the consumer protocol; that of epoch 0 joins.
func heartbeatOf(group, member string, epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.MemberEpoch = group, member, epoch
	if epoch == 0 {
		request.SubscribedTopicNames, request.RebalanceTimeoutMillis = []string{"t"}, 60_000
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	return request
}

// TestGroupSettingsApplyToLiveGroup: what a group has of its own goes before the broker's settings, for it alone, from
// the next heartbeat on and after a restart; what the broker's bounds do not allow any more is cut down to them.
func TestGroupSettingsApplyToLiveGroup(t *testing.T) {
	bounds := []string{"group.consumer.min.session.timeout.ms=1000", "group.consumer.min.heartbeat.interval.ms=100"}
	testbed.InScenario(t, 71, bounds, func(s *testbed.Scenario) {
		s.CreateTopic("t", 4, nil)
		client := s.Client()
		beat := func(group, member string, epoch int32) *kmsg.ConsumerGroupHeartbeatResponse {
			return s.ToCoordinator(client, heartbeatOf(group, member, epoch)).(*kmsg.ConsumerGroupHeartbeatResponse)
		}
		expectInterval := func(what string, answer *kmsg.ConsumerGroupHeartbeatResponse, want int32) {
			t.Helper()
			if answer.ErrorCode != 0 || answer.HeartbeatIntervalMillis != want {
				t.Errorf("%s: heartbeats each %d ms, want %d: %+v", what, answer.HeartbeatIntervalMillis, want, answer)
			}
		}
		expectInterval("joined", beat("g", "a", 0), 5000)
		s.ExpectCode("another's", alterGroup(s, client, "h", "consumer.heartbeat.interval.ms", "300"), nil)
		expectInterval("another's", beat("g", "a", 2), 5000)
		s.ExpectCode("beyond the bounds", alterGroup(s, client, "g", "consumer.session.timeout.ms", "999"), kerr.InvalidConfig)
		s.ExpectCode("interval", alterGroup(s, client, "g", "consumer.heartbeat.interval.ms", "300"), nil)
		s.ExpectCode("session", alterGroup(s, client, "g", "consumer.session.timeout.ms", "2000"), nil)
		expectInterval("altered", beat("g", "a", 2), 300)
		s.Sleep(2*time.Second + 100*time.Millisecond)
		s.ExpectCode("silent for its session", beat("g", "a", 2).ErrorCode, kerr.UnknownMemberID)

		s.Restart()
		expectInterval("after a restart", beat("g", "b", 0), 300)
		s.Settings[1] = "group.consumer.min.heartbeat.interval.ms=400"
		s.Restart()
		expectInterval("below the new bound", beat("g", "c", 0), 400)
		s.ExpectCode("a session of 2 s with the broker's heartbeats",
			alterGroup(s, client, "g", "consumer.heartbeat.interval.ms", ""), kerr.InvalidConfig)
		s.ExpectCode("taken back", alterGroup(s, client, "g",
			"consumer.session.timeout.ms", "", "consumer.heartbeat.interval.ms", ""), nil)
		expectInterval("taken back", beat("g", "d", 0), 5000)
	})
}

// TestGroupAssignmentIntervalFollowsBrokerSetting: who joins a group that has been assigned a moment ago waits, for as long as
// group.consumer.assignment.interval.ms says now.
func TestGroupAssignmentIntervalFollowsBrokerSetting(t *testing.T) {
	testbed.InScenario(t, 72, nil, func(s *testbed.Scenario) {
		s.CreateTopic("t", 4, nil)
		client := s.Client()
		assigning := func() bool { return describeConsumers(s, "g").State == "Assigning" }
		joins := func(member string) {
			t.Helper()
			answer := s.ToCoordinator(client, heartbeatOf("g", member, 0)).(*kmsg.ConsumerGroupHeartbeatResponse)
			s.ExpectCode(member+" joins", answer.ErrorCode, nil)
		}
		joins("a")
		joins("b")
		if !assigning() {
			t.Error("a second later there would be an assignment, not at once")
		}
		s.Sleep(time.Second)
		if assigning() {
			t.Error("there is no assignment after the default of a second")
		}
		broker := func(value *string) {
			t.Helper()
			altered := testbed.Try(s.Admin().AlterBrokerConfigs(s.Ctx(), []kadm.AlterConfig{
				{Name: "group.consumer.assignment.interval.ms", Value: value},
			})).OrFail(t)
			testbed.Must(t, altered[0].Err)
		}
		ten, none := "10000", "0"
		broker(&ten)
		joins("c")
		s.Sleep(8 * time.Second)
		if !assigning() {
			t.Error("an assignment comes before the interval that was set is over")
		}
		s.Sleep(2 * time.Second)
		if assigning() {
			t.Error("there is no assignment after the interval that was set")
		}
		broker(&none)
		joins("d")
		if assigning() {
			t.Error("without an interval there is an assignment at once")
		}
	})
}

// shareTopic has members of group g join and leave, beside a member of another group, until g is empty.
func shareTopic(s *testbed.Scenario, join func(*groupLedger, string, string, ...kgo.Opt) *groupMember, options ...kgo.Opt) {
	s.CreateTopic("events", 4, nil)
	produceToAll(s, "events", 4, 10)
	group, other := newGroupLedger(s), newGroupLedger(s)
	options = append(options, kgo.ConsumeTopics("events"))

	a := join(group, "a", "g", options...)
	group.expectShares([]int{4}, a)
	b := join(group, "b", "g", options...)
	group.expectShares([]int{2, 2}, a, b)
	group.expectRead(40)
	single := join(other, "single", "h", options...)
	other.expectShares([]int{4}, single)
	other.expectRead(40)

	members := []*groupMember{a, b}
	for _, name := range []string{"c", "d", "surplus"} {
		members = append(members, join(group, name, "g", options...))
	}
	group.expectShares([]int{0, 1, 1, 1, 1}, members...)
	a.leave()
	group.expectShares([]int{1, 1, 1, 1}, members[1:]...)
	produceToAll(s, "events", 4, 10)
	group.expectRead(80)
	other.expectRead(80)
	for _, m := range append(members[1:], single) {
		m.leave()
	}
}
