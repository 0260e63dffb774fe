package kafka

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// These limits keep a log line about thousands of partitions below a few KiB.
const maxListedTopics, maxListedRanges = 10, 8

// ListPartitions formats partitions compactly for a log line, as in "events-3 orders-[0-11,14]", and truncates a long
// list. It sorts its argument in place.
func ListPartitions(partitions []TopicPartition) string {
	slices.SortFunc(partitions, TopicPartition.Compare)
	var topics []string
	for len(partitions) > 0 && len(topics) < maxListedTopics {
		count := 1
		for count < len(partitions) && partitions[count].Topic == partitions[0].Topic {
			count++
		}
		topics, partitions = append(topics, listOneTopic(partitions[:count])), partitions[count:]
	}
	if len(partitions) > 0 {
		topics = append(topics, fmt.Sprintf("and %d more", len(partitions)))
	}
	return strings.Join(topics, " ")
}

func listOneTopic(sorted []TopicPartition) string {
	if len(sorted) == 1 {
		return sorted[0].String()
	}
	topic := sorted[0].Topic
	var ranges []string
	for len(sorted) > 0 && len(ranges) < maxListedRanges {
		last := 0
		for last+1 < len(sorted) && sorted[last+1].Partition == sorted[last].Partition+1 {
			last++
		}
		text := strconv.Itoa(int(sorted[0].Partition))
		if last > 0 {
			text += "-" + strconv.Itoa(int(sorted[last].Partition))
		}
		ranges, sorted = append(ranges, text), sorted[last+1:]
	}
	if len(sorted) > 0 {
		ranges = append(ranges, fmt.Sprintf("+%d", len(sorted)))
	}
	return topic + "-[" + strings.Join(ranges, ",") + "]"
}
