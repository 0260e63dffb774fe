//go:build integration

package link

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// arrive sends the requests of members that joined a group at the source, and returns the error of each.
func (c *cluster) arrive(group string) (codes []string) {
	c.Helper()
	const member, epoch = "AAAAAAAAAAAAAAAAAAAAAQ", 7
	consumer, streams := kmsg.NewPtrConsumerGroupHeartbeatRequest(), kmsg.NewPtrStreamsGroupHeartbeatRequest()
	consumer.Group, consumer.MemberID, consumer.MemberEpoch = group, member, epoch
	streams.Group, streams.MemberID, streams.MemberEpoch = group, member, epoch
	topic, _ := c.Image().TopicInfo("orders")
	broker := c.Client().SeedBrokers()[0]
	for _, request := range []kmsg.Request{
		consumer, streams, &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: member, MemberEpoch: epoch},
		&kmsg.OffsetCommitRequest{Group: group, MemberID: member, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "orders", TopicID: topic.ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}},
		}}},
	} {
		response, err := broker.Request(c.Ctx(), request)
		c.Must(err)
		var code int16
		switch r := response.(type) {
		case *kmsg.ConsumerGroupHeartbeatResponse:
			code = r.ErrorCode
		case *kmsg.StreamsGroupHeartbeatResponse:
			code = r.ErrorCode
		case *kmsg.ShareGroupHeartbeatResponse:
			code = r.ErrorCode
		case *kmsg.OffsetCommitResponse:
			code = r.Topics[0].Partitions[0].ErrorCode
		}
		codes = append(codes, kafka.Errno(code).Name())
	}
	return codes
}

func TestMembersThatMoveWithoutARestartAreToldToRejoin(t *testing.T) {
	run(t, func(w *world) {
		const rejoin, fatal = "UNKNOWN_MEMBER_ID", "GROUP_ID_NOT_FOUND"
		w.linkSixOrders(func(l *image.Link) { l.Groups = "copied|uncommitted" })
		w.source.Commit("copied", "orders", 0, 4)
		w.promote()
		w.Equal("a group with offsets", w.target.arrive("copied"), []string{rejoin, rejoin, fatal, rejoin})
		w.Equal("its offset", w.target.groupOffset("copied"), 4)
		w.Equal("a group without any", w.target.arrive("uncommitted"), []string{rejoin, rejoin, rejoin, rejoin})
		w.Equal("a group outside the pattern", w.target.arrive("excluded"), []string{fatal, fatal, fatal, fatal})
		w.mustChange(w.target.links().Delete(w.Ctx(), "old"))
		w.Equal("without a link", w.target.arrive("uncommitted"), []string{fatal, fatal, fatal, fatal})
	})
}
