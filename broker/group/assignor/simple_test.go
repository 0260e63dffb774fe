package assignor

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func TestSimpleIsCompleteEvenAndSticky(t *testing.T) {
	topics := []kafka.TopicID{{1}, {2}}
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 1))
		group := Group{Topics: map[kafka.TopicID]int32{{1}: 1 + random.Int32N(5), {2}: 1 + random.Int32N(3)}}
		total := int(group.Topics[topics[0]] + group.Topics[topics[1]])
		for range 50 {
			if n := len(group.Members); n > 1 && random.IntN(3) == 0 {
				i := random.IntN(n)
				group.Members = slices.Delete(group.Members, i, i+1)
			} else {
				group.Members = append(group.Members, Member{ID: fmt.Sprint(random.Uint64()), Topics: topics})
			}
			target, sharers, moved := Simple(group), map[kafka.TopicIDPartition]int{}, 0
			var sizes []int
			for i, m := range group.Members {
				if m.Current != nil && !m.Current.Equal(target[m.ID]) {
					moved++
				}
				group.Members[i].Current, sizes = target[m.ID], append(sizes, target[m.ID].Size())
				for topic, partitions := range target[m.ID] {
					for _, partition := range partitions {
						sharers[kafka.TopicIDPartition{ID: topic, Partition: partition}]++
					}
				}
			}
			loads := slices.Collect(maps.Values(sharers))
			if len(loads) != total || slices.Min(sizes) == 0 || slices.Max(sizes) > slices.Min(sizes)+1 ||
				slices.Max(loads) > slices.Min(loads)+1 || len(sizes) > total && moved > 1 {
				t.Fatalf("seed %d: sizes %v, members by partition %v, %d moved", seed, sizes, loads, moved)
			}
		}
	}
}

func TestSimpleFollowsSubscriptions(t *testing.T) {
	a, b := kafka.TopicID{1}, kafka.TopicID{2}
	target := Simple(Group{Topics: map[kafka.TopicID]int32{a: 1, b: 2}, Members: []Member{
		{ID: "1", Topics: []kafka.TopicID{a}}, {ID: "2", Topics: []kafka.TopicID{a}, Current: Assignment{b: {0}}},
		{ID: "3", Topics: []kafka.TopicID{b}}, {ID: "4"},
	}})
	for id, want := range map[string]Assignment{"1": {a: {0}}, "2": {a: {0}}, "3": {b: {0, 1}}, "4": nil} {
		if !target[id].Equal(want) {
			t.Errorf("member %s has %v, want %v", id, target[id], want)
		}
	}
}
