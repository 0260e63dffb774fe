package image

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/kafka"
)

// Every image says what a plain list said when it was made, whichever of them were asked for their lists in between.
func TestChangedPartitionsAgainstAList(t *testing.T) {
	directories := []kafka.UUID{{1}, {2}, {3}}
	type version struct {
		image *Image
		list  []*Partition
	}
	rapid.Check(t, func(t *rapid.T) {
		first := topic("a", rapid.SampledFrom([]int{3, shortList + 1, 3 * shortList}).Draw(t, "partitions"))
		versions := []version{{Empty().WithTopic(first), first.Partitions}}
		for range rapid.IntRange(1, 40).Draw(t, "edits") {
			last := versions[len(versions)-1]
			list, changed := slices.Clone(last.list), map[int32]*Partition{}
			for _, number := range rapid.SliceOfN(rapid.IntRange(0, len(list)-1), 1, 6).Draw(t, "numbers") {
				list[number] = &Partition{Directories: rapid.SliceOfN(rapid.SampledFrom(directories), 0, 2).Draw(t, "in")}
				changed[int32(number)] = list[number]
			}
			next := last.image.WithChanged(first.ID, changed)
			switch rapid.IntRange(0, 15).Draw(t, "then") {
			case 7:
				next.Topic("a")
			case 8:
				whole, _ := next.Topic("a")
				list = append(list, &Partition{Directories: directories[:1]})
				next = next.WithTopic(whole.WithPartitions(func([]*Partition) []*Partition { return list }))
			}
			versions = append(versions, version{next, list})
		}
		for _, v := range versions {
			used := map[kafka.UUID]int{}
			for number, want := range v.list {
				if got, _ := v.image.Partition(kafka.TopicPartition{Topic: "a", Partition: int32(number)}); got != want {
					t.Fatalf("partition %d is another one", number)
				}
				for _, directory := range want.Directories {
					used[directory]++
				}
			}
			byName, _ := v.image.Topic("a")
			if byID, _ := v.image.TopicByID(first.ID); byID != byName || !slices.Equal(byName.Partitions, v.list) {
				t.Fatal("the list is another one")
			}
			if info, _ := v.image.TopicInfo("a"); int(info.PartitionCount) != len(v.list) {
				t.Fatalf("%d partitions, want %d", info.PartitionCount, len(v.list))
			}
			emptied := v.image.WithoutTopic(first)
			for _, directory := range directories {
				if got, left := v.image.ReplicasIn(directory), emptied.ReplicasIn(directory); got != used[directory] || left != 0 {
					t.Fatalf("%d replicas in %s, want %d; %d without the topic", got, directory, used[directory], left)
				}
			}
		}
	})
}
