//go:build integration

package differential

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// shareFetchCases cover the partition leader's side of share groups (KIP-932).
func shareFetchCases() []testCase {
	return []testCase{
		{key: wire.KeyShareFetch, name: "sessions", run: askShareSessions},
		{key: wire.KeyShareFetch, name: "acquisitions", run: askShareAcquisitions},
		{key: wire.KeyShareAcknowledge, name: "acknowledgements", run: askShareAcknowledgements},
	}
}

type shareAck = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func acked(first, last int64, types ...int8) shareAck {
	return shareAck{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// shareSession holds the fields of a member's next request.
type shareSession struct {
	kmsg.ShareFetchRequest
	s     *script
	topic kafka.TopicID
}

// shareSessions returns two members of a group whose topic has ten batches of ten records.
func (s *script) shareSessions() (a, b *shareSession) {
	topic, group := s.create("t"), s.group("g")
	s.setGroup(group, "share.auto.offset.reset", "earliest", "share.assignment.interval.ms", "0")
	for range 10 {
		s.produce(topic, plain(s.start, 10))
	}
	join := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "a", SubscribedTopicNames: []string{topic}}
	s.pollFor(3*awaitTimeout, "the share group assigns nothing", func() bool {
		response := quiet[*kmsg.ShareGroupHeartbeatResponse](s, join, 1)
		join.MemberEpoch = response.MemberEpoch
		return response.Assignment != nil && len(response.Assignment.TopicPartitions) > 0
	})
	join.MemberEpoch = -1
	quiet[*kmsg.ShareGroupHeartbeatResponse](s, join, 1)
	member := func(id string) *shareSession {
		return &shareSession{s: s, topic: s.id(topic), ShareFetchRequest: kmsg.ShareFetchRequest{
			GroupID: &group, MemberID: &id, MaxWaitMillis: 5000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 10, BatchSize: 500,
		}}
	}
	return member("a"), member("b")
}

func (m *shareSession) fetch(step string, acks ...shareAck) {
	m.Topics = []kmsg.ShareFetchRequestTopic{{
		TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}},
	}}
	if response, ok := m.s.ask(step, &m.ShareFetchRequest).(*kmsg.ShareFetchResponse); ok && response.ErrorCode == 0 {
		m.ShareSessionEpoch++
	}
}

func (m *shareSession) ack(step string, acks ...shareAck) {
	var one kmsg.ShareAcknowledgeRequestTopicPartition
	for _, ack := range acks {
		one.AcknowledgementBatches = append(one.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(ack))
	}
	if response, ok := m.s.ask(step, &kmsg.ShareAcknowledgeRequest{
		GroupID: m.GroupID, MemberID: m.MemberID, ShareSessionEpoch: m.ShareSessionEpoch, IsRenewAck: m.IsRenewAck,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{one}}},
	}).(*kmsg.ShareAcknowledgeResponse); ok && response.ErrorCode == 0 {
		m.ShareSessionEpoch++
	}
}

func askShareSessions(s *script) {
	a, b := s.shareSessions()
	a.fetch("opening with acknowledgements", acked(0, 0, window.Accept))
	a.ShareSessionEpoch = 1
	a.fetch("no session")
	a.ShareSessionEpoch = -1
	a.fetch("closing no session")
	a.ShareSessionEpoch = 0
	a.fetch("opening")
	a.ShareSessionEpoch = 7
	a.fetch("a wrong epoch")
	a.ShareSessionEpoch = 0
	a.fetch("replacing")
	a.ShareSessionEpoch = -1
	a.fetch("closing", acked(0, 19, window.Accept))
	b.topic, b.MaxWaitMillis = kafka.TopicID{9}, 100
	b.fetch("an unknown topic")
	b.ShareSessionEpoch, b.MemberID = 0, kmsg.StringPtr("")
	b.fetch("an empty member id")
	b.GroupID = nil
	b.fetch("no group id")
}

func askShareAcquisitions(s *script) {
	a, b := s.shareSessions()
	a.MaxRecords = 15
	a.fetch("rounded up to a batch")
	b.MaxRecords, b.BatchSize = 30, 12
	b.fetch("several ranges")
	a.MaxRecords = 10
	a.fetch("with acknowledgements", acked(0, 19, window.Accept))
	a.fetch("with invalid acknowledgements", acked(20, 29, window.Accept))
	if s.version >= 2 {
		a.ShareAcquireMode, a.MaxRecords = 1, 3
		a.fetch("an exact limit")
		a.IsRenewAck = true
		a.MaxWaitMillis, a.MinBytes, a.MaxBytes, a.MaxRecords = 0, 0, 0, 0
		a.fetch("renewing", acked(50, 59, window.Renew))
		a.MaxRecords = 1
		a.fetch("renewing and fetching", acked(50, 59, window.Renew))
	}
}

func askShareAcknowledgements(s *script) {
	a, b := s.shareSessions()
	a.ack("epoch 0", acked(0, 0, window.Accept))
	a.fetch("first member")
	b.fetch("second member")
	a.ack("of another member", acked(10, 19, window.Accept))
	a.ack("never delivered", acked(50, 59, window.Accept))
	a.ack("descending", acked(5, 5, window.Accept), acked(1, 1, window.Accept))
	a.ack("an unknown type", acked(0, 0, 9))
	a.ack("too few types", acked(0, 2, window.Accept, window.Accept))
	a.ack("renewing without the flag", acked(0, 0, window.Renew))
	b.ack("each type", acked(10, 12, window.Accept, window.Gap, window.Reject))
	b.ack("done", acked(10, 10, window.Accept))
	a.ack("releasing", acked(0, 9, window.Release))
	a.ack("released", acked(0, 9, window.Accept))
	a.fetch("the second delivery")
	a.ack("accepting", acked(0, 9, window.Accept))
	a.ack("below the start offset", acked(0, 9, window.Accept))
	b.ShareSessionEpoch = -1
	b.ack("closing", acked(13, 19, window.Accept))
	b.ShareSessionEpoch = 1
	b.ack("no session", acked(13, 19, window.Accept))
}
