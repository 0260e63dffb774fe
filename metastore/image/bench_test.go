package image

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

// BenchmarkWithTier changes what is remote of one partition, which each broker does for each segment of the cluster.
func BenchmarkWithTier(b *testing.B) {
	for _, partitions := range []int{1, 100, 10_000, 100_000} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			large := topic("a", partitions)
			img := Empty().WithTopic(large)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				img = img.WithTier(kafka.TopicIDPartition{ID: large.ID, Partition: int32(i % partitions)}, &TierState{End: int64(i)})
			}
		})
	}
}

// BenchmarkCounts looks at all partitions, after each has been changed once.
func BenchmarkCounts(b *testing.B) {
	large := topic("a", 10_000)
	img := Empty().WithTopic(large)
	for i := range large.Partitions {
		img = img.WithTier(kafka.TopicIDPartition{ID: large.ID, Partition: int32(i)}, &TierState{End: 1})
	}
	for b.Loop() {
		img.Counts()
	}
}

// A change of one partition must not copy the others, nor their list. The changes are enough for the list to be made
// anew once.
func TestAChangeCostsWhatHasChanged(t *testing.T) {
	const changes = 7000
	cost := func(partitions int) uint64 {
		large := topic("a", partitions)
		img := Empty().WithTopic(large)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range changes {
			tp := kafka.TopicIDPartition{ID: large.ID, Partition: int32(i % partitions)}
			img = img.WithTier(tp, &TierState{End: 1})
			img.PartitionByID(tp)
			img.TopicInfo("a")
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / changes
	}
	if small, large := cost(1), cost(100_000); large > small+1<<10 {
		t.Errorf("a change takes %d bytes in a topic of 100,000 partitions, and %d in a topic of one", large, small)
	}
}
