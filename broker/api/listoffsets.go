package api

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/brokerinfo"
	"github.com/firnlog/firn/internal/kafka"
)

// listOffsets serves ListOffsets v1–v11: by time, and the special times −1 latest, −2 earliest, −3 largest time
// (KIP-734), −4 earliest local (KIP-405), −5 latest tiered (KIP-1005), −6 earliest pending upload (KIP-1023). Whatever
// reaches to the end of the log includes what was appended before the question: the answer waits until that is flushed.
// Look-ups in the object store happen in the waiting phase, within their own timeout (KAFKA-15859).
func (h *Handlers) listOffsets(_ context.Context, req *wire.Request) wire.Reply {
	request, err := decodeNamed(h, req, kmsg.NewPtrListOffsetsRequest())
	if err != nil {
		return malformed(err)
	}
	var denied []kmsg.ListOffsetsResponseTopic
	request.Topics, denied = topicsToList(h.caller(req), request.Topics)
	timeout := h.options.RemoteListOffsetsTimeout()
	if req.Version >= 10 && request.TimeoutMillis > 0 {
		timeout = min(timeout, time.Duration(request.TimeoutMillis)*time.Millisecond)
	}
	var written ownWrites
	for i := range request.Topics {
		for j := range request.Topics[i].Partitions {
			asked := &request.Topics[i].Partitions[j]
			p, err := h.partition(request.Topics[i].Topic, asked.Partition)
			if err == nil && reachesToTheEnd(asked.Timestamp) && p.Behind() {
				written.add(p, p.AwaitTarget())
			}
		}
	}
	reply := later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		resp := h.listAll(ctx, request, &written)
		resp.Topics = append(resp.Topics, denied...)
		return resp
	})
	reply.Wait = written.await(h.options.Replicas, timeout)
	return reply
}

// reachesToTheEnd tells whether the newest record may be the answer.
func reachesToTheEnd(timestamp int64) bool {
	return timestamp >= 0 || timestamp == replica.TimestampLatest || timestamp == replica.TimestampMax
}

func (h *Handlers) listAll(ctx context.Context, request *kmsg.ListOffsetsRequest, written *ownWrites,
) *kmsg.ListOffsetsResponse {
	resp := kmsg.NewPtrListOffsetsResponse()
	for i := range request.Topics {
		asked := &request.Topics[i]
		if len(asked.Partitions) == 0 {
			continue
		}
		topic := kmsg.NewListOffsetsResponseTopic()
		topic.Topic = asked.Topic
		named := map[int32]int{}
		for j := range asked.Partitions {
			named[asked.Partitions[j].Partition]++
		}
		for j := range asked.Partitions {
			one := &asked.Partitions[j]
			switch {
			case named[one.Partition] < 0:
				continue // answered, for all its places
			case named[one.Partition] > 1:
				named[one.Partition] = -1
				topic.Partitions = append(topic.Partitions, notListed(one.Partition, kafka.InvalidRequest))
			case one.Timestamp < 0 && request.Version < specialTimestampFrom(one.Timestamp):
				topic.Partitions = append(topic.Partitions, notListed(one.Partition, kafka.UnsupportedVersion))
			default:
				answer := h.listOne(ctx, asked.Topic, one, request, written)
				if answer.ErrorCode == int16(kafka.OffsetNotAvailable) && request.Version < offsetNotAvailableFrom {
					answer.ErrorCode = int16(kafka.LeaderNotAvailable)
				}
				topic.Partitions = append(topic.Partitions, answer)
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func (h *Handlers) listOne(ctx context.Context, topic string, asked *kmsg.ListOffsetsRequestTopicPartition,
	request *kmsg.ListOffsetsRequest, written *ownWrites,
) kmsg.ListOffsetsResponseTopicPartition {
	answer := notListed(asked.Partition, kafka.None)
	p, err := h.partition(topic, asked.Partition)
	if err == nil {
		err = written.unseen(p)
	}
	if err != nil {
		answer.ErrorCode = int16(kafka.CodeOf(err))
		return answer
	}
	found, err := p.FindOffset(ctx, replica.OffsetQuery{
		Timestamp:          asked.Timestamp,
		CurrentLeaderEpoch: kafka.LeaderEpoch(asked.CurrentLeaderEpoch),
		Isolation:          replica.Isolation(request.IsolationLevel),
		Debugging:          request.ReplicaID == debuggingReplica,
	})
	if err != nil {
		answer.ErrorCode = int16(kafka.CodeOf(err))
		h.options.Logger.Debug("failed to look up offset", "topic", topic, "partition", asked.Partition, "err", err)
		return answer
	}
	answer.Offset, answer.Timestamp, answer.LeaderEpoch = found.Offset, found.Timestamp, int32(found.Epoch)
	if brokerinfo.Asked(&request.UnknownTags) {
		brokerinfo.AddFollowers(&answer, followersOf(p))
		if asked.Timestamp == replica.TimestampEarliest && request.ReplicaID != debuggingReplica {
			start, err := p.KeptStart(h.options.Metadata.ElapsedMs())
			if err != nil {
				return notListed(asked.Partition, kafka.CodeOf(err))
			}
			brokerinfo.AddKeptStart(&answer, start)
		}
	}
	return answer
}

// debuggingReplica is the replica id by which a tool asks a replica about its own log, whether it leads or not.
const debuggingReplica = -2

// offsetNotAvailableFrom is the version of ListOffsets from which on clients know OFFSET_NOT_AVAILABLE (KIP-207).
const offsetNotAvailableFrom = 5

// notListed is the answer without an offset.
func notListed(partition int32, code kafka.Errno) kmsg.ListOffsetsResponseTopicPartition {
	answer := kmsg.NewListOffsetsResponseTopicPartition()
	answer.Partition, answer.ErrorCode = partition, int16(code)
	answer.Offset, answer.Timestamp, answer.LeaderEpoch = -1, -1, -1
	return answer
}

// specialTimestampFrom is the version of ListOffsets from which on a timestamp that is no time has a meaning.
func specialTimestampFrom(timestamp int64) int16 {
	switch timestamp {
	case replica.TimestampLatest, replica.TimestampEarliest:
		return 1
	case replica.TimestampMax:
		return 7
	case replica.TimestampEarliestLocal:
		return 8
	case replica.TimestampLatestTiered:
		return 9
	case replica.TimestampEarliestPending:
		return 11
	}
	return math.MaxInt16 // in no version
}

// partition finds a partition by name.
func (h *Handlers) partition(topic string, partition int32) (*replica.Partition, error) {
	return h.options.Replicas.Partition(kafka.TopicPartition{Topic: topic, Partition: partition})
}

// topicsToList keeps the topics that the caller has the right to, and answers for the others. Brokers ask each other
// about all topics, for the lag of groups.
func topicsToList(c caller, topics []kmsg.ListOffsetsRequestTopic) (
	allowed []kmsg.ListOffsetsRequestTopic, denied []kmsg.ListOffsetsResponseTopic,
) {
	allowed = topics[:0]
	for _, asked := range topics {
		if c.needTopicOr(access.ClusterAction, access.Describe, asked.Topic) == nil {
			allowed = append(allowed, asked)
			continue
		}
		topic := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
		for _, one := range asked.Partitions {
			topic.Partitions = append(topic.Partitions, notListed(one.Partition, kafka.TopicAuthorizationFailed))
		}
		denied = append(denied, topic)
	}
	return allowed, denied
}
