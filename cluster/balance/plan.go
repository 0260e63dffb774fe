package balance

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Goal specifies what a plan should achieve. The zero value only drains the brokers that are leaving.
type Goal struct {
	Topics   []string // the topics that may change; empty means all
	Replicas int      // the target replication factor; 0 keeps the current one
	// Even also allows optional moves, which spread replicas over racks and balance the brokers' load.
	Even bool
	// Two brokers count as even in bytes if they differ by at most Tolerance percent of the mean, or by SlackBytes.
	Tolerance  int
	SlackBytes int64
}

// DefaultTolerance is the default Goal.Tolerance, in percent. It is wide enough that normal log growth and segment
// deletion do not trigger moves.
const DefaultTolerance = 10

// Plan lists the reassignments that reach a goal.
type Plan struct {
	Moves []Move  // in the order in which they should begin
	Stuck []Stuck // partitions that cannot meet the goal, sorted
}

// Stuck is a partition that needs to change but cannot.
type Stuck struct {
	Partition kafka.TopicPartition
	Offline   bool // true: it has no leader; false: there are too few brokers
	// Wanted is the target replication factor, and Possible the number of brokers that could host a replica.
	Wanted, Possible int
}

// maxPasses bounds the balancing passes. Each one improves the balance, and three usually suffice.
const maxPasses = 32

// Make plans the moves that reach a goal. Its priorities are, in order: draining brokers and the replication factor,
// rack spread, replicas per broker, bytes per broker, and leaders per broker.
func Make(cluster Cluster, goal Goal) Plan {
	p := newPlanner(cluster, goal)
	var plan Plan
	for i := range slices.Backward(p.partitions) { // largest first, so that small partitions fill the gaps
		if stuck, is := p.place(&p.partitions[i]); is {
			plan.Stuck = append(plan.Stuck, stuck)
		}
	}
	p.listMovable()
	// Repeat until nothing moves, so that planning again on the result yields an empty plan.
	for range maxPasses {
		if counts, bytes := p.evenCounts(), p.evenBytes(); !counts && !bytes {
			break
		}
	}
	for i := range p.partitions {
		p.partitions[i].restoreOrder()
	}
	p.evenLeaders()
	plan.Moves = p.moves()
	slices.SortFunc(plan.Stuck, func(a, b Stuck) int { return a.Partition.Compare(b.Partition) })
	return plan
}

// planner holds the working assignment while a plan is built.
type planner struct {
	goal       Goal
	brokers    map[kafka.BrokerID]*broker
	open       []*broker   // the brokers with the role Open, sorted by id
	partitions []partition // the partitions of the goal's topics, lightest first
	racks      int
	ofTopic    map[topicOn]int // replica count by topic and broker
}

type broker struct {
	id     kafka.BrokerID
	index  int // the broker's index in planner.open
	rack   int
	role   Role
	count  int64 // number of replicas of the goal's topics on the broker
	bytes  int64
	beside int // number of replicas of topics outside Goal.Topics
	// movable lists the partitions whose replica on this broker may move. They are indexes into planner.partitions, in
	// ascending order, so the lightest comes first.
	movable []int32
}

type partition struct {
	*Partition
	topic        int32
	siblings     int // the number of partitions in its topic
	weight, tail int64
	was, is      []*broker
	pinned       bool // never moved just for balance
}

type topicOn struct {
	topic  int32
	broker kafka.BrokerID
}

func newPlanner(cluster Cluster, goal Goal) *planner {
	p := &planner{goal: goal, brokers: map[kafka.BrokerID]*broker{}, ofTopic: map[topicOn]int{}}
	racks := map[string]int{}
	for _, listed := range slices.SortedFunc(slices.Values(cluster.Brokers), func(a, b Broker) int {
		return cmp.Compare(a.ID, b.ID)
	}) {
		if _, known := racks[listed.Rack]; !known {
			racks[listed.Rack] = len(racks)
		}
		b := &broker{id: listed.ID, index: len(p.open), rack: racks[listed.Rack], role: listed.Role}
		p.brokers[b.id] = b
		if b.role == Open {
			p.open = append(p.open, b)
		}
	}
	p.racks = len(racks)
	p.takePartitions(cluster)
	return p
}

func (p *planner) takePartitions(cluster Cluster) {
	chosen, siblings, numbers := map[string]bool{}, map[string]int{}, map[string]int32{}
	for _, topic := range p.goal.Topics {
		chosen[topic] = true
	}
	for i := range cluster.Partitions {
		topic := cluster.Partitions[i].ID.Topic
		siblings[topic]++
		if siblings[topic] == 1 {
			numbers[topic] = int32(len(numbers))
		}
	}
	for i, weight := range cluster.weights() {
		given := &cluster.Partitions[i]
		topic := given.ID.Topic
		one := partition{
			Partition: given, topic: numbers[topic], siblings: siblings[topic], weight: weight, tail: given.Size.Tail(),
		}
		for _, id := range given.Replicas {
			if p.brokers[id] == nil {
				p.brokers[id] = &broker{id: id, role: Leaving}
			}
			if len(chosen) > 0 && !chosen[topic] {
				p.brokers[id].beside++
			} else {
				p.add(&one, p.brokers[id])
			}
		}
		one.was = slices.Clone(one.is)
		if len(one.is) > 0 {
			p.partitions = append(p.partitions, one)
		}
	}
	// Interleave the topics among partitions of equal weight, so that any stretch of the list has a share of each
	// topic.
	slices.SortFunc(p.partitions, func(a, b partition) int {
		if a.weight != b.weight {
			return cmp.Compare(a.weight, b.weight)
		}
		return cmp.Or(cmp.Compare(int(a.ID.Partition)*b.siblings, int(b.ID.Partition)*a.siblings), a.ID.Compare(b.ID))
	})
}

func (p *planner) add(one *partition, b *broker) {
	one.is = append(one.is, b)
	b.count++
	b.bytes += one.weight
	p.ofTopic[topicOn{one.topic, b.id}]++
}

func (p *planner) remove(one *partition, b *broker) {
	at := slices.Index(one.is, b)
	one.is = slices.Delete(one.is, at, at+1)
	b.count--
	b.bytes -= one.weight
	p.ofTopic[topicOn{one.topic, b.id}]--
}

// inRack counts the replicas of the partition in a rack.
func (one *partition) inRack(rack int) (count int) {
	for _, b := range one.is {
		if b.rack == rack {
			count++
		}
	}
	return count
}

// restoreOrder keeps retained replicas in their original order, and puts new replicas in the places of removed ones.
func (one *partition) restoreOrder() {
	if slices.Equal(one.is, one.was) {
		return
	}
	added := slices.DeleteFunc(slices.Clone(one.is), func(b *broker) bool { return slices.Contains(one.was, b) })
	var ordered []*broker
	for _, b := range one.was {
		if slices.Contains(one.is, b) {
			ordered = append(ordered, b)
		} else if len(added) > 0 {
			ordered, added = append(ordered, added[0]), added[1:]
		}
	}
	one.is = slices.Concat(ordered, added)
}

func (p *planner) moves() []Move {
	var moves []Move
	for i := range p.partitions {
		if one := &p.partitions[i]; !slices.Equal(one.is, one.was) {
			target := make([]kafka.BrokerID, len(one.is))
			for place, b := range one.is {
				target[place] = b.id
			}
			moves = append(moves, one.MoveTo(target))
		}
	}
	slices.SortFunc(moves, func(a, b Move) int { return a.Partition.Compare(b.Partition) })
	Interleave(moves)
	return moves
}
