package records

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// PartitionChoice maps each selected topic to its selected partitions. A nil slice selects all partitions of the topic.
type PartitionChoice map[string][]int32

// Has reports whether c selects a partition. An empty PartitionChoice selects all partitions of all topics.
func (c PartitionChoice) Has(topic string, partition int32) bool {
	partitions, ok := c[topic]
	return len(c) == 0 || ok && (partitions == nil || slices.Contains(partitions, partition))
}

// Check returns an error if a chosen partition does not exist.
func (c PartitionChoice) Check(topics kadm.TopicDetails) error {
	for _, topic := range slices.Sorted(maps.Keys(c)) {
		for _, partition := range c[topic] {
			if _, ok := topics[topic].Partitions[partition]; !ok {
				return NoPartition(topic, partition, len(topics[topic].Partitions))
			}
		}
	}
	return nil
}

// ParsePartitionChoice reads arguments of the form TOPIC or TOPIC:PARTITION,….
func ParsePartitionChoice(args []string) (PartitionChoice, error) {
	choice := make(PartitionChoice, len(args))
	for _, arg := range args {
		topic, list, some := strings.Cut(arg, ":")
		if _, twice := choice[topic]; twice || topic == "" {
			return nil, fmt.Errorf("%q: specify each topic once, as TOPIC or TOPIC:PARTITION,…", arg)
		}
		choice[topic] = nil
		if !some {
			continue
		}
		for text := range strings.SplitSeq(list, ",") {
			partition, err := strconv.ParseUint(text, 10, 31)
			if err != nil {
				return nil, fmt.Errorf("%q is not a partition in %q: use TOPIC or TOPIC:PARTITION,…", text, arg)
			}
			choice[topic] = append(choice[topic], int32(partition))
		}
	}
	return choice, nil
}

// NoPartition returns the error for a partition that does not exist. count is the topic's number of partitions.
func NoPartition(topic string, partition int32, count int) error {
	return fmt.Errorf("topic %s has no partition %d: it has %d, numbered from 0", topic, partition, count)
}
