package apitest

import "github.com/twmb/franz-go/pkg/kmsg"

func (n Names) ofShareGroups(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.ShareGroupHeartbeatRequest:
		r.GroupID, r.MemberID, r.MemberEpoch, r.SubscribedTopicNames = n.Group, member, 1, []string{n.Topic}
	case *kmsg.ShareGroupDescribeRequest:
		r.GroupIDs, r.IncludeAuthorizedOperations = []string{n.Group}, true
	case *kmsg.DescribeShareGroupOffsetsRequest:
		group := add(&r.Groups)
		topic := add(&group.Topics)
		group.GroupID, topic.Topic, topic.Partitions = n.Group, n.Topic, []int32{0}
	case *kmsg.AlterShareGroupOffsetsRequest:
		topic := add(&r.Topics)
		r.GroupID, topic.Topic = n.Group, n.Topic
		add(&topic.Partitions)
	case *kmsg.DeleteShareGroupOffsetsRequest:
		r.GroupID, add(&r.Topics).Topic = n.Group, n.Topic
	case *kmsg.InitializeShareGroupStateRequest:
		topic := add(&r.Topics)
		r.GroupID, topic.TopicID = n.Group, n.TopicID
		add(&topic.Partitions)
	case *kmsg.ReadShareGroupStateRequest:
		topic := add(&r.Topics)
		r.GroupID, topic.TopicID = n.Group, n.TopicID
		add(&topic.Partitions)
	case *kmsg.WriteShareGroupStateRequest:
		topic := add(&r.Topics)
		r.GroupID, topic.TopicID = n.Group, n.TopicID
		add(&topic.Partitions)
	case *kmsg.DeleteShareGroupStateRequest:
		topic := add(&r.Topics)
		r.GroupID, topic.TopicID = n.Group, n.TopicID
		add(&topic.Partitions)
	case *kmsg.ReadShareGroupStateSummaryRequest:
		topic := add(&r.Topics)
		r.GroupID, topic.TopicID = n.Group, n.TopicID
		add(&topic.Partitions)
	}
}
