package api

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// maxShareMemberID is the maximum length of a share group member id. As in Kafka, it is the length of a UUID string.
const maxShareMemberID = 36

// startShare authorizes a ShareFetch or ShareAcknowledge request and starts it.
func (h *Handlers) startShare(req *wire.Request, group, member *string, request share.Request) (*share.Call, error) {
	if group == nil || *group == "" || len(*group) > math.MaxInt16 {
		return nil, fmt.Errorf("the group id must have 1 to %d bytes: %w", math.MaxInt16, kafka.InvalidRequest)
	}
	c, replicas := h.caller(req), h.options.Replicas
	if err := c.needOften(access.Read, acl.Group(*group)); err != nil {
		return nil, err
	}
	if member == nil || *member == "" || len(*member) > maxShareMemberID {
		return nil, fmt.Errorf("the member id must have 1 to %d bytes: %w", maxShareMemberID, kafka.InvalidRequest)
	}
	if slices.ContainsFunc(request.Partitions, func(named share.PartitionRequest) bool {
		_, err := replicas.PartitionByID(named.ID)
		return err != nil
	}) {
		h.catchUp(req.Conn)
	}
	request.Member = share.Member{Principal: req.Conn.Principal(), Group: *group, ID: *member}
	if quotas := h.quotasOf(req); quotas != nil {
		request.Quota = quotas
	}
	request.Find = func(id kafka.TopicIDPartition) (*replica.Partition, error) {
		p, err := replicas.PartitionByID(id)
		if err != nil {
			return nil, c.needAbsent(access.Read, "", id.ID, err)
		}
		// Access to the group was revoked after the request started. A partition result cannot carry a group authorization
		// error, so use the topic error.
		if c.needOften(access.Read, acl.Group(*group)) != nil {
			return nil, kafka.TopicAuthorizationFailed
		}
		return p, c.needOften(access.Read, acl.Topic(p.TopicPartition().Topic))
	}
	return h.options.Shares.Start(req.Conn.Context, request)
}

func shareResultsByTopic(call *share.Call) [][]share.Result {
	var topics [][]share.Result
	places := map[kafka.TopicID]int{}
	for _, result := range call.Results() {
		place, known := places[result.ID.ID]
		if !known {
			place, places[result.ID.ID], topics = len(topics), len(topics), append(topics, nil)
		}
		topics[place] = append(topics[place], result)
	}
	return topics
}

// shareError converts err to an error code and message. For storage errors and unknown server errors, it logs the
// details and returns no message.
func (h *Handlers) shareError(err error) (code int16, message *string) {
	if errno := kafka.CodeOf(err); errno == kafka.UnknownServerError || errno == kafka.KafkaStorageError {
		h.logFailure("failed to serve fetch request", err)
		return int16(errno), nil
	}
	return fail(err)
}

// shareLeader returns the leader hint for a result with NOT_LEADER_OR_FOLLOWER, and adds the leader's endpoint to
// hints. The hint is −1 unless another broker is the leader. For other results it returns the zero value.
func (h *Handlers) shareLeader(conn *wire.Conn, hints *leaderHints, result *share.Result,
) (leader kmsg.ShareFetchResponseTopicPartitionCurrentLeader) {
	if !errors.Is(result.Err, kafka.NotLeaderOrFollower) && !errors.Is(result.AckErr, kafka.NotLeaderOrFollower) {
		return leader
	}
	leader.LeaderID, leader.LeaderEpoch = -1, -1
	state := h.namedPartition(conn, "", result.ID.ID, result.ID.Partition)
	if state != nil && state.Leader != h.options.BrokerID && state.Leader != kafka.NoBroker {
		hints.hint(h, conn, state)
		leader.LeaderID, leader.LeaderEpoch = int32(state.Leader), int32(state.Epoch)
	}
	return leader
}

func shareEndpoint(endpoint wire.Endpoint) kmsg.ShareFetchResponseNodeEndpoint {
	node := kmsg.ShareFetchResponseNodeEndpoint{NodeID: int32(endpoint.ID), Host: endpoint.Host, Port: endpoint.Port}
	if endpoint.Rack != "" {
		node.Rack = &endpoint.Rack
	}
	return node
}
