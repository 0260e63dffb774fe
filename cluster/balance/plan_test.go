package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
)

const gib = 1 << 30

var even = Goal{Even: true, Tolerance: DefaultTolerance, SlackBytes: 1 << 20}

// clusterOf reads brokers such as "1 2a 3b? 4-": id, rack, and ? for closed or - for leaving; and partitions of the topic
// t such as "12:5": the replicas, and the size in GiB. With ! it has no leader, with ~ the bucket has nine tenths of it.
func clusterOf(brokers, partitions string) (c Cluster) {
	for _, text := range strings.Fields(brokers) {
		role := map[byte]Role{'?': Closed, '-': Leaving}[text[len(text)-1]]
		c.Brokers = append(c.Brokers, Broker{ID: kafka.BrokerID(text[0] - '0'), Rack: strings.TrimRight(text[1:], "?-"), Role: role})
	}
	for i, text := range strings.Fields(partitions) {
		p := Partition{ID: kafka.TopicPartition{Topic: "t", Partition: int32(i)}}
		replicas, size, _ := strings.Cut(strings.TrimRight(text, "!~"), ":")
		for _, id := range replicas {
			p.Replicas = append(p.Replicas, kafka.BrokerID(id-'0'))
		}
		fmt.Sscan(size, &p.Size.Bytes)
		p.Size.Bytes *= gib
		p.Leader = p.Replicas[0]
		if strings.HasSuffix(text, "!") {
			p.Leader = kafka.NoBroker
		}
		if strings.HasSuffix(text, "~") {
			p.Size.RemoteEnd, p.Size.End = 90, 100
		}
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

func layout(c Cluster) string {
	var texts []string
	for _, p := range c.Partitions {
		texts = append(texts, strings.NewReplacer("[", "", "]", "", " ", "").Replace(fmt.Sprint(p.Replicas)))
	}
	return strings.Join(texts, " ")
}

func TestPlans(t *testing.T) {
	with := func(replicas int) Goal { goal := even; goal.Replicas = replicas; return goal }
	for _, test := range []struct {
		name, brokers, partitions string
		goal                      Goal
		want                      string
		stuck                     []Stuck
	}{
		{"nothing at all", "", "", even, "", nil},
		{"an even cluster stays", "1 2 3", "12:5 23:5 31:5", even, "12 23 31", nil},
		{"bytes within the tolerance stay", "1 2", "1:100 1:4 2:95 2:1", even, "1 1 2 2", nil},
		{"leaders change places", "1 2", "12:5 12:5", even, "21 12", nil},
		{"leaders change along a chain", "1 2 3", "1 12 23", even, "1 21 32", nil},
		{"an empty partition evens out the count", "1 2", "1:9 1:0 1:0 2:9", even, "1 2 1 2", nil},
		{"the tiered partition moves", "1 2", "1:10 1:10~", even, "1 2", nil},
		{"the tiered partition moves wherever it stands", "1 2", "1:10~ 1:10", even, "2 1", nil},
		{"heavy is traded for light", "1 2", "1:10 1:10 2:1 2:1", even, "2 1 1 2", nil},
		{"one huge partition is left alone", "1 2", "1:1000 1:1 2:2 2:1", even, "1 1 2 2", nil},
		{"replicas leave a crowded rack", "1a 2a 3b", "12:1", even, "13", nil},
		{"racks go before counts", "1a 2b 3b", "12 13 21 31", even, "12 13 21 31", nil},
		{"a drain moves nothing else", "1 2 3 4-", "12 12 12 41", Goal{}, "12 12 12 31", nil},
		{"a drain keeps to the rack", "1a 2a 3b 4b-", "14 3 3", Goal{}, "13 3 3", nil},
		{"a broker that is forgotten is drained", "1 2", "19", Goal{}, "12", nil},
		{"a closed broker neither gives nor takes", "1 2? 3?", "2 2 2 1 1 1", even, "2 2 2 1 1 1", nil},
		{"more replicas", "1a 2a 3b", "1 2", with(2), "13 23", nil},
		{"fewer replicas", "1 2 3?", "312 321", with(2), "12 21", nil},
		{"too few brokers", "1 2 3-", "123 3", Goal{}, "123 1", []Stuck{{kafka.TopicPartition{Topic: "t"}, false, 3, 2}}},
		{"no leader", "1 2-", "2! 2", Goal{}, "2 1", []Stuck{{kafka.TopicPartition{Topic: "t"}, true, 1, 1}}},
		{"other topics stay", "1 2", "1 1", Goal{Even: true, Topics: []string{"u"}}, "1 1", nil},
	} {
		c := clusterOf(test.brokers, test.partitions)
		plan := Make(c, test.goal)
		if got := layout(c.After(plan.Moves)); got != test.want || !slices.Equal(plan.Stuck, test.stuck) {
			t.Errorf("%s: %q with %v stuck, want %q with %v", test.name, got, plan.Stuck, test.want, test.stuck)
		}
	}
}

// filled has topics whose partitions go round the first brokers, each of a size by its topic and number.
func filled(brokers, used, topics, partitions int, size func(topic, partition int) int64) (c Cluster) {
	for id := range brokers {
		c.Brokers = append(c.Brokers, Broker{ID: kafka.BrokerID(id)})
	}
	for i := range topics * partitions {
		p := Partition{ID: kafka.TopicPartition{Topic: fmt.Sprint("t", i/partitions), Partition: int32(i % partitions)}}
		for replica := range 3 {
			p.Replicas = append(p.Replicas, kafka.BrokerID((i+replica)%used))
		}
		p.Leader, p.Size.Bytes = p.Replicas[0], size(i/partitions, i%partitions)
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

func TestANewBrokerGetsItsShareOfEachTopicAndNothingElseIsCopied(t *testing.T) {
	for name, sizes := range map[string][]int64{"empty": {0, 0, 0}, "alike": {gib, gib, gib}, "unlike": {0, gib, 3 * gib}} {
		c := filled(4, 3, 3, 12, func(topic, _ int) int64 { return sizes[topic] })
		plan := Make(c, even)
		got := map[string]int{}
		for _, move := range plan.Moves {
			if added := move.Added(); slices.Equal(added, []kafka.BrokerID{3}) {
				got[move.Partition.Topic]++
			} else if len(added) > 0 {
				t.Errorf("%s: %v", name, move)
			}
		}
		load := c.Loads(plan.Moves)[3]
		share := 9 * (sizes[0] + sizes[1] + sizes[2])
		if load.Replicas != 27 || load.Leaders != 9 || load.Bytes > share || load.Bytes < share*9/10 {
			t.Errorf("%s: the new broker has %+v, and its share is %d bytes", name, load, share)
		}
		if got["t0"] < 6 || got["t1"] < 6 || got["t2"] < 6 {
			t.Errorf("%s: the new broker has %v", name, got)
		}
	}
}

func TestATieredPartitionThatHasMovedDoesNotLookLight(t *testing.T) {
	c := clusterOf("1 2", "1:10~ 1:10~ 1:10~ 1:10~")
	plan := Make(c, even)
	if got := Bytes(plan.Moves...); got != 2*gib {
		t.Errorf("%d bytes are copied", got)
	}
	c = c.After(plan.Moves)
	for _, move := range plan.Moves {
		c.Partitions[move.Partition.Partition].Size = Size{Bytes: gib, LocalStart: 90, RemoteEnd: 90, End: 100}
	}
	if again := Make(c, even).Moves; len(again) > 0 {
		t.Errorf("then %v", again)
	}
}

func TestALeaderWithOnlyTheTailDoesNotMakeItsTopicLookLight(t *testing.T) {
	c := clusterOf("1 2 3 4", "12:1~ 21:1~ 34:10 43:10")
	for i := range 2 {
		c.Partitions[i].Size.LocalStart, c.Partitions[i].Size.Most = 90, 10*gib
	}
	if moves := Make(c, even).Moves; len(moves) > 0 {
		t.Errorf("%v", moves)
	}
}

func randomCluster(random *rand.Rand) (c Cluster) {
	brokers, racks := 3+random.IntN(8), 1+random.IntN(3)
	for id := range brokers {
		c.Brokers = append(c.Brokers, Broker{ID: kafka.BrokerID(id), Rack: fmt.Sprint(random.IntN(racks))})
	}
	used := 3 + random.IntN(brokers-2)
	for topic := range 1 + random.IntN(5) {
		replicas, size := 1+random.IntN(3), int64(1)<<random.IntN(36)
		for number := range 1 + random.IntN(60) {
			p := Partition{ID: kafka.TopicPartition{Topic: fmt.Sprint("t", topic), Partition: int32(number)}}
			for _, id := range random.Perm(used)[:replicas] {
				p.Replicas = append(p.Replicas, kafka.BrokerID(id))
			}
			p.Leader, p.Size = p.Replicas[0], Size{Bytes: random.Int64N(size)}
			if topic == 1 {
				p.Size.RemoteEnd, p.Size.End = random.Int64N(100), 100
			}
			c.Partitions = append(c.Partitions, p)
		}
	}
	if brokers > 3 && random.IntN(2) == 0 {
		c.Brokers[random.IntN(brokers)].Role = Leaving
	}
	return c
}

func TestPlansOfRandomClusters(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		c, goal := randomCluster(random), even
		goal.Replicas = random.IntN(2) * random.IntN(4)
		plan := Make(c, goal)
		after := c.After(plan.Moves)
		if problem := uneven(c, after, goal); problem != "" || len(plan.Stuck) > 0 {
			t.Fatalf("seed %d: %s; stuck: %v", seed, problem, plan.Stuck)
		}
		if again := Make(after, goal).Moves; len(again) > 0 {
			t.Fatalf("seed %d: the plan after the plan is %v", seed, again)
		}
		for _, move := range Make(c, Goal{}).Moves {
			leaves := slices.ContainsFunc(move.From, func(id kafka.BrokerID) bool { return c.Brokers[id].Role == Leaving })
			if !leaves || len(move.Added()) != 1 {
				t.Fatalf("seed %d: a drain has %v", seed, move)
			}
		}
		slices.Reverse(c.Brokers)
		random.Shuffle(len(c.Partitions), func(i, j int) { c.Partitions[i], c.Partitions[j] = c.Partitions[j], c.Partitions[i] })
		if diff := cmp.Diff(plan, Make(c, goal)); diff != "" {
			t.Fatalf("seed %d: the order of the input matters: %s", seed, diff)
		}
	}
}

// uneven tells what is wrong with a cluster that has followed a plan.
func uneven(before, after Cluster, goal Goal) string {
	loads := after.Loads(nil)
	for i, p := range after.Partitions {
		inRack := map[string]int{}
		for place, id := range p.Replicas {
			inRack[after.Brokers[id].Rack]++
			if after.Brokers[id].Role != Open || slices.Contains(p.Replicas[:place], id) {
				return fmt.Sprintf("%v is on %v", p.ID, p.Replicas)
			}
			if loads[p.Replicas[0]].Leaders-loads[id].Leaders > 1 {
				return fmt.Sprintf("%v should be led by %d: %v", p.ID, id, loads)
			}
		}
		if count := len(p.Replicas); count != goal.Replicas && (goal.Replicas != 0 || count != len(before.Partitions[i].Replicas)) {
			return fmt.Sprintf("%v has %d replicas", p.ID, count)
		}
		for _, b := range after.Brokers {
			for _, id := range p.Replicas {
				from := after.Brokers[id]
				switch {
				case b.Role != Open || slices.Contains(p.Replicas, b.ID):
				case inRack[from.Rack]-inRack[b.Rack] > 1:
					return fmt.Sprintf("%v crowds rack %s", p.ID, from.Rack)
				case (from.Rack == b.Rack || inRack[from.Rack] > inRack[b.Rack]) && loads[id].Replicas-loads[b.ID].Replicas > 1:
					return fmt.Sprintf("%v should go from %d to %d: %v", p.ID, id, b.ID, loads)
				}
			}
		}
	}
	return ""
}

func TestBytesBecomeEvenWithLittleCopied(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	c := filled(12, 12, 100, 12, func(_, partition int) int64 { return random.Int64N(gib) * int64(1+partition*partition/40) })
	var mean, excess int64
	for _, load := range c.Loads(nil) {
		mean += load.Bytes / 12
	}
	for _, load := range c.Loads(nil) {
		excess += max(load.Bytes-mean, 0)
	}
	plan := Make(c, even)
	for id, load := range c.Loads(plan.Moves) {
		if load.Replicas != 300 || load.Leaders != 100 || max(load.Bytes-mean, mean-load.Bytes) > mean/10 {
			t.Errorf("broker %d has %+v, and the mean is %d", id, load, mean)
		}
	}
	if copied := Bytes(plan.Moves...); copied > excess*11/10 {
		t.Errorf("%d bytes are copied, and %d are too many on their brokers", copied, excess)
	}
}

func TestMovesTakeTurnsAndTheirTime(t *testing.T) {
	c := clusterOf("1 2 3", "12:1 1:2 1:2 1:2 1:2")
	var moves []Move
	for i, target := range [][]kafka.BrokerID{{2, 1}, {2}, {2}, {3}, {3}} {
		moves = append(moves, c.Partitions[i].MoveTo(target))
	}
	Interleave(moves)
	var order []int32
	for _, move := range moves {
		order = append(order, move.Partition.Partition)
	}
	if !slices.Equal(order, []int32{1, 3, 2, 4, 0}) {
		t.Errorf("the order is %v", order)
	}
	if got := Duration(moves, gib/2); got != 16*time.Second { // the one source is the limit
		t.Errorf("they take %v", got)
	}
}

// BenchmarkPlan shows that a plan costs about the same for each partition, whether there are few or many.
func BenchmarkPlan(b *testing.B) {
	for _, partitions := range []int{10_000, 100_000} {
		for _, used := range []int{100, 90, 50} {
			b.Run(fmt.Sprintf("%d partitions on %d of 100 brokers", partitions, used), func(b *testing.B) {
				random := rand.New(rand.NewPCG(1, 1))
				c := filled(100, used, partitions/50, 50, func(topic, _ int) int64 { return random.Int64N(1 << (20 + topic%14)) })
				for i := range c.Brokers {
					c.Brokers[i].Rack = fmt.Sprint(i % 3)
				}
				var plan Plan
				for b.Loop() {
					plan = Make(c, even)
				}
				b.ReportMetric(float64(len(plan.Moves)), "moves")
			})
		}
	}
}
