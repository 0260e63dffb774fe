package coordination

import "github.com/firnlog/firn/internal/kafka"

// Unloaded returns the partitions of the coordinators' topics that this broker leads, and that are still loading or
// have failed.
func (c *Coordinators) Unloaded() (partitions []kafka.TopicPartition) {
	for i := range c.journals {
		for _, partition := range c.journals[i].runtime.Unloaded() {
			partitions = append(partitions, kafka.TopicPartition{Topic: c.journals[i].topic, Partition: partition})
		}
	}
	return partitions
}
