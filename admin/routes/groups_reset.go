package routes

import (
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// reset commits the offsets of the reset plan in the request body, without recomputing them. It validates all of them
// before it commits any.
func (a *Groups) reset(r *http.Request, c *call.Caller) (done view.Done, err error) {
	if err := c.Need(access.Describe, acl.Group(r.PathValue("group"))); err != nil {
		return done, err
	}
	var asked view.Reset
	if err := call.Read(r, &asked); err != nil {
		return done, err
	}
	if len(asked.Partitions) == 0 {
		return done, call.Reject(http.StatusBadRequest, "the request has no partitions: send the partitions of a reset plan")
	}
	img := a.Cluster.Image()
	g, err := describeGroup(r.Context(), c, img, r.PathValue("group"))
	if err != nil {
		return done, err
	}
	if err := g.checkPlan(c, img, asked.Partitions); err != nil {
		return done, err
	}
	if g.kind == typeShare {
		return g.resetShare(r.Context(), c, asked.Partitions)
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = g.name
	for i, move := range asked.Partitions {
		if i == 0 || asked.Partitions[i-1].Topic != move.Topic {
			request.Topics = append(request.Topics, kmsg.OffsetCommitRequestTopic{Topic: move.Topic})
		}
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition, partition.Offset = move.Partition, move.Offset
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, partition)
	}
	response, err := call.Ask[*kmsg.OffsetCommitResponse](r.Context(), c, g.coordinator, 8, request)
	if err != nil {
		return done, err
	}
	var result outcome
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			result.note(topic.Topic, p.Partition, p.ErrorCode)
		}
	}
	if err := result.settle(c, "offsets reset", g.name); err != nil {
		return done, err
	}
	return call.Done("Offsets reset for group %s: %d.", g.name, result.changed)
}

// checkPlan rejects a plan that does not match the group's current state.
func (g *described) checkPlan(c *call.Caller, img *image.Image, moves []view.PlannedOffset) error {
	seen := map[kafka.TopicPartition]bool{}
	for _, move := range moves {
		tp := kafka.TopicPartition{Topic: move.Topic, Partition: move.Partition}
		topic, err := c.Topic(img, move.Topic, access.Read)
		switch {
		case err != nil:
			return err
		case tp.Partition < 0 || int(tp.Partition) >= len(topic.Partitions):
			return call.Reject(http.StatusNotFound, "partition %s does not exist", tp)
		case move.Offset < 0 || seen[tp]:
			return call.Reject(http.StatusBadRequest, "%s needs exactly one offset, which must not be negative", tp)
		case len(g.members) > 0:
			return call.Reject(http.StatusConflict, hasMembers)
		case move.Committed != g.committed.of(tp):
			return call.Reject(http.StatusConflict, "the group's committed offset is %d in %s, but the plan expects %d: "+
				"create a new plan",
				g.committed.of(tp), tp, move.Committed)
		}
		seen[tp] = true
	}
	return nil
}
