package controller

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// BenchmarkFollow looks at 100,000 partitions that are as they should be.
func BenchmarkFollow(b *testing.B) {
	img := cluster(1, "a", "b", "c")
	for i := range 100 {
		topic := &image.Topic{ID: kafka.UUID{1, byte(i)}, Name: string(rune('a' + i))}
		for range 1000 {
			topic.Partitions = append(topic.Partitions, &image.Partition{
				Leader: 1, Replicas: []kafka.BrokerID{1, 2, 3}, ISR: []kafka.BrokerID{1, 2, 3},
				Directories: []kafka.UUID{directory(1, 0), directory(2, 0), directory(3, 0)},
			})
		}
		img = img.WithTopic(topic)
	}
	for b.Loop() {
		if changes := Follow(img, nil); len(changes) > 0 {
			b.Fatal(changes[0])
		}
	}
}
