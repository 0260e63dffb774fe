package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// unregisterBroker serves UnregisterBroker v0. It refuses if the broker is alive, or may hold the only copy of records
// of a leaderless partition or of a deleted topic that awaits its last upload. As in Kafka, an unregistered broker
// stays in the replica assignments.
func (h *Handlers) unregisterBroker(req *wire.Request, request *kmsg.UnregisterBrokerRequest) wire.Reply {
	who := whoOf(req.Conn)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		resp := kmsg.NewPtrUnregisterBrokerResponse()
		err := h.forgetBroker(ctx, kafka.BrokerID(request.BrokerID))
		h.auditChange(who, err, "broker unregistered", "broker", request.BrokerID)
		resp.ErrorCode, resp.ErrorMessage = fail(err)
		return resp
	})
}

func (h *Handlers) forgetBroker(ctx context.Context, id kafka.BrokerID) error {
	img := h.options.Metadata.Image()
	if _, alive := img.Alive(id); alive {
		return fmt.Errorf("broker %d is running: stop it first: %w", id, kafka.InvalidRequest)
	}
	if _, known := img.Broker(id); !known {
		return fmt.Errorf("broker %d is not registered: %w", id, kafka.BrokerIDNotRegistered)
	}
	if first, count := awaiting(img, id); count > 0 {
		return fmt.Errorf("broker %d may have the only copy of records of leaderless partitions (%d, such as %s): start it "+
			"and reassign them. If it is lost, reassign them to other brokers and run an unclean election, or delete their "+
			"topics: %w", id, count, first, kafka.InvalidRequest)
	}
	if topic, found := awaitingLastUpload(img, id); found {
		return fmt.Errorf("broker %d has the only copy of the last records of the deleted topic %q: start it until `firn "+
			"undo list` shows that they are uploaded. If it is lost, run `firn undo drop` or `firn undo topic "+
			"--accept-loss`: %w", id, topic, kafka.InvalidRequest)
	}
	_, err := h.options.Metadata.Propose(ctx, command.UnregisterBroker{ID: id})
	return commitError(err)
}

// awaiting counts the leaderless partitions that are waiting for broker id to return, and returns the first one as an
// example.
func awaiting(img *image.Image, id kafka.BrokerID) (first kafka.TopicPartition, count int) {
	for topic := range img.Topics() {
		for i, p := range topic.Partitions {
			if p.Leader != kafka.NoBroker || !p.Needs(id) && !slices.Equal(p.Replicas, []kafka.BrokerID{id}) {
				continue
			}
			count++
			if count == 1 {
				first = kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}
			}
		}
	}
	return first, count
}

// awaitingLastUpload finds a deleted topic whose last records still have to be uploaded, and for which broker id is the
// only registered broker that can do so.
func awaitingLastUpload(img *image.Image, id kafka.BrokerID) (topic string, found bool) {
	isOther := func(broker kafka.BrokerID) bool {
		_, registered := img.Broker(broker)
		return registered && broker != id
	}
	for deleted := range img.DeletedTopics() {
		for i, p := range deleted.Topic.Partitions {
			if _, awaited := deleted.Awaits(int32(i), id); awaited && !slices.ContainsFunc(p.ISR, isOther) {
				return deleted.Topic.Name, true
			}
		}
	}
	return "", false
}
