package cli

import "github.com/firnlog/firn/internal/query/records"

// PartitionChoice is a selection of partitions, parsed from arguments of the form TOPIC or TOPIC:PARTITION,…. A topic
// name alone selects all of its partitions.
type PartitionChoice = records.PartitionChoice

// ParsePartitionChoice parses arguments of the form TOPIC or TOPIC:PARTITION,….
func ParsePartitionChoice(args []string) (PartitionChoice, error) {
	return records.ParsePartitionChoice(args)
}

// NoPartition returns the error for a partition that does not exist in a topic with count partitions.
func NoPartition(topic string, partition int32, count int) error {
	return records.NoPartition(topic, partition, count)
}
