package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/security/access"
)

// deleteRecords serves DeleteRecords v0–v2, which advances the log start offset. An offset of −1 means the high
// watermark. The handler waits for earlier appends to be committed, so that records acknowledged with acks=1 can be
// deleted.
func (h *Handlers) deleteRecords(req *wire.Request, request *kmsg.DeleteRecordsRequest) wire.Reply {
	var denied []kmsg.DeleteRecordsResponseTopic
	request.Topics, denied = authorizeDeleteRecords(h.caller(req), request.Topics)
	var written ownWrites
	for i := range request.Topics {
		for _, asked := range request.Topics[i].Partitions {
			p, err := h.partition(request.Topics[i].Topic, asked.Partition)
			if err != nil || !p.Behind() || asked.Offset > p.AwaitTarget() {
				continue
			}
			target := asked.Offset
			if target == -1 {
				target = p.AwaitTarget()
			}
			written.add(p, target)
		}
	}
	timeout := max(time.Duration(request.TimeoutMillis)*time.Millisecond, minTimeout)
	who := whoOf(req.Conn)
	reply := later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := within(ctx, request.TimeoutMillis)
		defer cancel()
		resp := h.deleteAll(ctx, who, request, &written)
		h.awaitDeletions(ctx, resp, timeout)
		resp.Topics = append(resp.Topics, denied...)
		return resp
	})
	reply.Wait = written.await(h.options.Replicas, timeout)
	return reply
}

// recordDeletion is one partition entry of a DeleteRecords request, with a pointer to its entry in the response.
type recordDeletion struct {
	partition *replica.Partition
	offset    int64
	repeated  bool // the request has named the partition before
	response  *kmsg.DeleteRecordsResponseTopicPartition
}

// deleteAll deletes the requested records and builds the response. It works on several partitions concurrently, because
// each may wait for a manifest read, the metastore and the disk.
func (h *Handlers) deleteAll(ctx context.Context, who audit.Who, request *kmsg.DeleteRecordsRequest,
	written *ownWrites,
) *kmsg.DeleteRecordsResponse {
	resp, deletions := h.planDeletions(request, written)
	run := func(ctx context.Context, d *recordDeletion) (_ *recordDeletion, err error) {
		if !d.repeated {
			d.response.LowWatermark, err = d.partition.DeleteRecords(ctx, d.offset)
		}
		return d, err
	}
	ctx = h.inFlow(ctx, request)
	for d, err := range limit.Ordered(ctx, limit.Window[*recordDeletion]{Items: partitionsAtOnce},
		limit.Each(deletions), run) {
		if d.repeated { // runs after the partition's earlier entry has finished
			d.response.LowWatermark, err = d.partition.DeleteRecords(ctx, d.offset)
		}
		topic := d.partition.TopicPartition().Topic
		h.auditChange(who, commitError(err), "records deleted",
			"topic", topic, "partition", d.response.Partition, "before", max(d.offset, d.response.LowWatermark))
		if err != nil {
			h.failDeletion(topic, d.response, err)
		}
	}
	return resp
}

// planDeletions builds the response, in which rejected partitions already have their errors, and returns a
// recordDeletion for each accepted partition.
func (h *Handlers) planDeletions(request *kmsg.DeleteRecordsRequest, written *ownWrites) (
	resp *kmsg.DeleteRecordsResponse, deletions []*recordDeletion,
) {
	resp, named := kmsg.NewPtrDeleteRecordsResponse(), map[*replica.Partition]bool{}
	for i := range request.Topics {
		asked := &request.Topics[i]
		topic := kmsg.NewDeleteRecordsResponseTopic()
		topic.Topic = asked.Topic
		topic.Partitions = make([]kmsg.DeleteRecordsResponseTopicPartition, len(asked.Partitions))
		for j, one := range asked.Partitions {
			result := &topic.Partitions[j]
			result.Partition, result.LowWatermark = one.Partition, -1
			p, err := h.partition(asked.Topic, one.Partition)
			if err == nil {
				err = checkNotInternal(asked.Topic, "cut")
			}
			if err == nil {
				err = written.unseen(p)
			}
			if err != nil {
				h.failDeletion(asked.Topic, result, err)
				continue
			}
			deletions = append(deletions,
				&recordDeletion{partition: p, offset: one.Offset, repeated: named[p], response: result})
			named[p] = true
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp, deletions
}

func (h *Handlers) failDeletion(topic string, result *kmsg.DeleteRecordsResponseTopicPartition, err error) {
	result.ErrorCode = int16(kafka.CodeOf(commitError(err)))
	h.options.Logger.Debug("failed to delete records", "topic", topic, "partition", result.Partition, "err", err)
}

// awaitDeletions waits until no leader change can revert the successful deletions in resp, and sets a partition's error
// if the wait fails. Waiting in sequence is enough, because a follower learns of all deletions with its next fetch.
func (h *Handlers) awaitDeletions(ctx context.Context, resp *kmsg.DeleteRecordsResponse, timeout time.Duration) {
	for i := range resp.Topics {
		topic := &resp.Topics[i]
		for j := range topic.Partitions {
			result := &topic.Partitions[j]
			if result.ErrorCode != 0 {
				continue
			}
			p, err := h.partition(topic.Topic, result.Partition)
			if err == nil {
				err = p.AwaitDeletion(ctx, result.LowWatermark, timeout)
			}
			if err != nil {
				result.ErrorCode, result.LowWatermark = int16(kafka.CodeOf(err)), -1
			}
		}
	}
}

// authorizeDeleteRecords returns the topics on which the caller has Delete, and error responses for the others.
func authorizeDeleteRecords(c caller, topics []kmsg.DeleteRecordsRequestTopic) (
	allowed []kmsg.DeleteRecordsRequestTopic, denied []kmsg.DeleteRecordsResponseTopic,
) {
	allowed = topics[:0]
	for _, asked := range topics {
		if c.need(access.Delete, acl.Topic(asked.Topic)) == nil {
			allowed = append(allowed, asked)
			continue
		}
		topic := kmsg.DeleteRecordsResponseTopic{Topic: asked.Topic}
		for _, one := range asked.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.DeleteRecordsResponseTopicPartition{
				Partition: one.Partition, LowWatermark: -1, ErrorCode: int16(kafka.TopicAuthorizationFailed),
			})
		}
		denied = append(denied, topic)
	}
	return allowed, denied
}
