package group

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/internal/kafka"
)

// joining returns an offset fetch request for topics if a heartbeat with the given member epoch is a join, and a link
// copies the group's offsets. Otherwise it returns nil.
func (c *Coordinator) joining(group string, epoch int32, topics []string) *kmsg.OffsetFetchRequestGroup {
	if epoch != membership.JoinEpoch || !c.follows(group, "") {
		return nil
	}
	asked := &kmsg.OffsetFetchRequestGroup{Group: group}
	for _, topic := range topics {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: topic})
	}
	return asked
}

func sourceTopics(request *kmsg.StreamsGroupHeartbeatRequest) (topics []string) {
	if request.Topology == nil {
		return nil
	}
	for _, subtopology := range request.Topology.Subtopologies {
		topics = append(topics, subtopology.SourceTopics...)
		for _, topic := range subtopology.RepartitionSourceTopics {
			topics = append(topics, topic.Topic)
		}
	}
	return topics
}

// serveHeartbeat is like serve, but rejects a joining member with a retriable error while its offsets are not yet
// available from a link's source. joining is the result of Coordinator.joining. The member is made to wait here
// because, with the consumer and streams protocols, the Java client retries heartbeats indefinitely, but fails after a
// minute of OffsetFetch retries.
func (c *Coordinator) serveHeartbeat(group string, joining *kmsg.OffsetFetchRequestGroup,
	reject func(error) kmsg.Response, do func(turn) (machine.Step, error),
) *PendingResponse {
	if joining == nil {
		return c.serve(group, reject, do)
	}
	var lookup Lookup
	copying, err := c.StartCopy(group)
	if err == nil {
		lookup, err = copying.lookupFor(joining)
	}
	if err != nil || lookup.Topics == nil {
		return c.serve(group, reject, do)
	}
	response := coordinator.NewPromise[kmsg.Response]()
	retry := reject(fmt.Errorf("the group's offsets wait for a link, see `firn link status`: %w",
		kafka.CoordinatorLoadInProgress))
	lookup.Members, lookup.Joins = true, true
	started := c.options.Links.LookUp(lookup, func(ctx context.Context, _ []SourceOffset, err error) {
		if err != nil {
			response.Resolve(retry)
			return
		}
		joined := c.serve(group, reject, do)
		select {
		case <-ctx.Done():
			response.Resolve(retry)
		case <-joined.Done():
			response.Resolve(joined.Value())
		}
	})
	if !started {
		response.Resolve(retry)
	}
	return response
}
