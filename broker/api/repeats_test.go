package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// repeated returns the first entry more often than maxRepeats, followed by the others.
func repeated[E any](first E, others ...E) []E {
	return append(slices.Repeat([]E{first}, maxRepeats+10), others...)
}

func TestRepeatedNamesAreDescribedUpToALimit(t *testing.T) {
	n := newTestNode(t, nil)
	names := repeated("a", "b")
	// An entry that selects topics or settings is no repetition.
	offsets := &kmsg.OffsetFetchRequest{Groups: repeated(kmsg.OffsetFetchRequestGroup{Group: "a"},
		kmsg.OffsetFetchRequestGroup{Group: "a", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t"}}})}
	type shareGroup = kmsg.DescribeShareGroupOffsetsRequestGroup
	shareOffsets := &kmsg.DescribeShareGroupOffsetsRequest{Groups: repeated(shareGroup{GroupID: "a"},
		shareGroup{GroupID: "a", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t"}}})}
	type resource = kmsg.DescribeConfigsRequestResource
	configs := &kmsg.DescribeConfigsRequest{Resources: repeated(resource{ResourceType: kmsg.ConfigResourceTypeBroker},
		resource{ResourceType: kmsg.ConfigResourceTypeBroker, ConfigNames: []string{"log.retention.ms"}})}
	producers := ask[*kmsg.DescribeProducersResponse](n, &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{
			{Topic: "t", Partitions: repeated[int32](0)}, {Topic: "t", Partitions: []int32{0, 1}},
		},
	}, 0).Topics

	for api, entries := range map[string]int{
		"DescribeGroups": len(ask[*kmsg.DescribeGroupsResponse](n, &kmsg.DescribeGroupsRequest{Groups: names}, 5).Groups),
		"ConsumerGroupDescribe": len(ask[*kmsg.ConsumerGroupDescribeResponse](n,
			&kmsg.ConsumerGroupDescribeRequest{Groups: names}, 1).Groups),
		"ShareGroupDescribe": len(ask[*kmsg.ShareGroupDescribeResponse](n,
			&kmsg.ShareGroupDescribeRequest{GroupIDs: names}, 1).Groups),
		"StreamsGroupDescribe": len(ask[*kmsg.StreamsGroupDescribeResponse](n,
			&kmsg.StreamsGroupDescribeRequest{Groups: names}, 1).Groups),
		"DescribeTransactions": len(ask[*kmsg.DescribeTransactionsResponse](n,
			&kmsg.DescribeTransactionsRequest{TransactionalIDs: names}, 0).TransactionStates),
		"OffsetFetch":               len(ask[*kmsg.OffsetFetchResponse](n, offsets, 8).Groups),
		"DescribeShareGroupOffsets": len(ask[*kmsg.DescribeShareGroupOffsetsResponse](n, shareOffsets, 1).Groups),
		"DescribeConfigs":           len(ask[*kmsg.DescribeConfigsResponse](n, configs, 4).Resources),
		"DescribeProducers":         len(producers[0].Partitions) + len(producers[1].Partitions),
	} {
		if entries != maxRepeats+2 {
			t.Errorf("%s: got %d entries, want %d", api, entries, maxRepeats+2)
		}
	}
}
