package kafka

import (
	"fmt"
	"testing"
)

func TestListPartitionsFitsOnOneLine(t *testing.T) {
	var scattered, topics []TopicPartition
	for i := range int32(12) {
		scattered = append(scattered, TopicPartition{"t", 2 * i})
		topics = append(topics, TopicPartition{fmt.Sprintf("%c", 'a'+i), 0})
	}
	for want, partitions := range map[string][]TopicPartition{
		"":                          nil,
		"a-3 b-[0-2,5]":             {{"b", 5}, {"b", 1}, {"a", 3}, {"b", 0}, {"b", 2}},
		"t-[0,2,4,6,8,10,12,14,+4]": scattered,
		"a-0 b-0 c-0 d-0 e-0 f-0 g-0 h-0 i-0 j-0 and 2 more": topics,
	} {
		if got := ListPartitions(partitions); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
