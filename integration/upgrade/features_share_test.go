//go:build release

package upgrade

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkShareGroup reads old objects, and stores its state in the __consumer_offsets topic of the last release.
func (u *upgraded) checkShareGroup() {
	const topic, group = "old-jobs", "workers"
	u.expectOldObjects(topic)
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}
	response, err := request.RequestWith(u.t.Context(), u.client)
	must(u.t, err)
	must(u.t, kerr.ErrorForCode(response.Resources[0].ErrorCode))

	member, err := kgo.NewClient(kgo.SeedBrokers(u.broker), kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	must(u.t, err)
	defer member.Close()
	got := make([]string, oldRecords)
	u.await("the share group gets every old record", func(ctx context.Context) bool {
		for _, record := range member.PollFetches(ctx).Records() {
			got[record.Offset] = string(record.Value)
			record.Ack(kgo.AckAccept)
		}
		return member.FlushAcks(ctx) == nil && slices.Equal(got, oldValues(topic))
	})
	u.await("the group's start offset is at the end", func(ctx context.Context) bool {
		described, _ := kadm.NewClient(u.client).DescribeShareGroupOffsets(ctx, group)
		return described[group].Offsets[topic][0].StartOffset == oldRecords
	})
}
