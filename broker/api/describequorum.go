package api

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// metadataTopicName is the name under which Kafka's tools ask for the metadata quorum; it has one partition.
const metadataTopicName = "__cluster_metadata"

// controllerListener is the listener name that DescribeQuorum reports to Kafka's tools for controller endpoints.
const controllerListener = "CONTROLLER"

// Quorum describes the metadata quorum and changes its voters.
type Quorum interface {
	// Quorum returns the quorum's state as its leader sees it. If no leader responds, it returns this node's local view,
	// with kafka.NoBroker as the leader.
	Quorum(ctx context.Context) (image.Quorum, error)
	// AddVoter adds a node that becomes a voter once it has caught up with the metadata log. If timeout is not 0, AddVoter
	// waits that long for the node to catch up, and undoes the addition on a timeout.
	AddVoter(ctx context.Context, id kafka.BrokerID, address string, timeout time.Duration) error
	// RemoveVoter removes a voter. directory is the id of its metadata directory.
	RemoveVoter(ctx context.Context, id kafka.BrokerID, directory kafka.UUID) error
	// CheckLevel checks whether a feature can be raised to level. It returns an error if another running node does not
	// support the level, or if a controller-only node has not recently reported its supported levels. In a cluster, it
	// must be called on the active controller.
	CheckLevel(name string, level int16) error
}

// describeQuorum serves DescribeQuorum v0–v2 (KIP-595). It presents the metadata quorum like a KRaft quorum, with
// offsets derived from raft log indexes.
func (h *Handlers) describeQuorum(req *wire.Request, request *kmsg.DescribeQuorumRequest) wire.Reply {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	resp.ErrorMessage = new(string) // empty on success, as in Kafka
	if !asksForQuorum(request) {
		resp.Topics = withoutQuorum(request)
		return now(req, resp)
	}
	conn := req.Conn
	return later(req, func(ctx context.Context) kmsg.Response {
		state, err := h.options.Quorum.Quorum(ctx)
		if err != nil {
			h.options.Logger.Error("failed to describe the metadata quorum", "err", err)
			resp.ErrorCode, resp.ErrorMessage = fail(err)
			return resp
		}
		topic := kmsg.NewDescribeQuorumResponseTopic()
		topic.Topic = metadataTopicName
		topic.Partitions = append(topic.Partitions, quorumPartition(&state))
		resp.Topics = append(resp.Topics, topic)
		if resp.Nodes = quorumNodes(&state); len(resp.Nodes) == 0 {
			resp.Nodes = h.clientNodes(conn)
		}
		return resp
	})
}

func quorumPartition(state *image.Quorum) kmsg.DescribeQuorumResponseTopicPartition {
	partition := kmsg.NewDescribeQuorumResponseTopicPartition()
	partition.ErrorMessage = new(string)
	if state.Leader == kafka.NoBroker { // the response still includes this node's local view
		partition.ErrorCode, partition.ErrorMessage = fail(fmt.Errorf(
			"the metadata quorum has no leader: a majority of the voters must be running: %w", kafka.LeaderNotAvailable))
	}
	partition.LeaderID, partition.LeaderEpoch = int32(state.Leader), int32(state.Term)
	partition.HighWatermark = int64(state.Index) + 1
	for _, node := range state.Nodes {
		replica := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		replica.ReplicaID, replica.ReplicaDirectoryID, replica.LogEndOffset = int32(node.ID), node.Directory, -1
		if node.LastIndex > 0 {
			replica.LogEndOffset = int64(node.LastIndex) + 1
		}
		if node.HeardMs != 0 {
			replica.LastFetchTimestamp = node.HeardMs
		}
		if node.CaughtUpMs != 0 {
			replica.LastCaughtUpTimestamp = node.CaughtUpMs
		}
		if node.Votes {
			partition.CurrentVoters = append(partition.CurrentVoters, replica)
		} else {
			partition.Observers = append(partition.Observers, replica)
		}
	}
	return partition
}

// quorumNodes returns the controller endpoints of current and pending voters.
func quorumNodes(state *image.Quorum) []kmsg.DescribeQuorumResponseNode {
	var nodes []kmsg.DescribeQuorumResponseNode
	for _, voter := range state.Nodes {
		host, port, err := net.SplitHostPort(voter.Address)
		number, portErr := strconv.ParseUint(port, 10, 16)
		if err != nil || portErr != nil {
			continue
		}
		node := kmsg.NewDescribeQuorumResponseNode()
		node.NodeID = int32(voter.ID)
		node.Listeners = []kmsg.DescribeQuorumResponseNodeListener{{
			Name: controllerListener, Host: host, Port: uint16(number),
		}}
		nodes = append(nodes, node)
	}
	return nodes
}

// clientNodes returns the client endpoints of the live brokers. DescribeQuorum reports them on a standalone node, which
// has no controller listener.
func (h *Handlers) clientNodes(conn *wire.Conn) []kmsg.DescribeQuorumResponseNode {
	var nodes []kmsg.DescribeQuorumResponseNode
	for _, broker := range h.brokers(h.options.Metadata.Image().AliveBrokers(), conn) {
		node := kmsg.NewDescribeQuorumResponseNode()
		node.NodeID = broker.NodeID
		node.Listeners = []kmsg.DescribeQuorumResponseNodeListener{{
			Name: conn.Listener, Host: broker.Host, Port: uint16(broker.Port),
		}}
		nodes = append(nodes, node)
	}
	return nodes
}

func asksForQuorum(request *kmsg.DescribeQuorumRequest) bool {
	return len(request.Topics) == 1 && request.Topics[0].Topic == metadataTopicName &&
		len(request.Topics[0].Partitions) == 1 && request.Topics[0].Partitions[0].Partition == 0
}

// withoutQuorum returns the errors for a request about anything other than the metadata partition.
func withoutQuorum(request *kmsg.DescribeQuorumRequest) []kmsg.DescribeQuorumResponseTopic {
	var topics []kmsg.DescribeQuorumResponseTopic
	for i := range request.Topics {
		topic := kmsg.NewDescribeQuorumResponseTopic()
		topic.Topic = request.Topics[i].Topic
		for _, asked := range request.Topics[i].Partitions {
			partition := kmsg.NewDescribeQuorumResponseTopicPartition()
			partition.Partition = asked.Partition
			partition.ErrorCode, partition.ErrorMessage = fail(fmt.Errorf(
				"only partition 0 of %s has a quorum: %w", metadataTopicName, kafka.UnknownTopicOrPartition))
			topic.Partitions = append(topic.Partitions, partition)
		}
		topics = append(topics, topic)
	}
	return topics
}
