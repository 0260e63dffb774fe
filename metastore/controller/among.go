package controller

import (
	"iter"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// located is a partition with its topic id and number.
type located struct {
	ID kafka.TopicIDPartition
	*image.Partition
}

// among yields each partition listed in its argument only, along with its topic, and skips partitions that do not
// exist. If the list is empty, it yields all partitions. Callers pass a list to avoid a full scan after a small change.
func among(img *image.Image, only []kafka.TopicIDPartition) iter.Seq2[image.TopicInfo, located] {
	return func(yield func(image.TopicInfo, located) bool) {
		if len(only) > 0 {
			for _, id := range only {
				topic, _ := img.TopicInfoByID(id.ID)
				if p, found := img.PartitionByID(id); found && !yield(topic, located{id, p}) {
					return
				}
			}
			return
		}
		for topic := range img.Topics() {
			info := topic.TopicInfo()
			for i, p := range topic.Partitions {
				if !yield(info, located{kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, p}) {
					return
				}
			}
		}
	}
}

// onceForEach caches the result of find across consecutive calls for the same topic.
func onceForEach[T any](find func(image.TopicInfo) T) func(image.TopicInfo) T {
	var last kafka.TopicID
	var found T
	known := false
	return func(topic image.TopicInfo) T {
		if !known || topic.ID != last {
			last, found, known = topic.ID, find(topic), true
		}
		return found
	}
}
