package api

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// The coordinator types of a FindCoordinator request.
const (
	groupCoordinator int8 = iota
	transactionCoordinator
	shareCoordinator
)

// findCoordinator serves FindCoordinator v0–v6. The coordinator is the leader of the internal topic partition that the
// key hashes to. The request waits until that topic is created and, for up to loadingTimeout, until the coordinator has
// loaded, because clients use it at once. From v4, a request can contain several keys.
func (h *Handlers) findCoordinator(req *wire.Request, request *kmsg.FindCoordinatorRequest) wire.Reply {
	topicName, err := topicOfCoordinator(request)
	if err != nil {
		return now(req, h.coordinators(req.Conn, request, nil, func(string) error { return err }))
	}
	keys, denied := keysToFind(h.caller(req), request)
	failure := func(key string) error { return denied[key] }
	if len(keys) == 0 && !h.caller(req).unchecked() { // unauthorized requests must not create the topic
		return now(req, h.coordinators(req.Conn, request, nil, failure))
	}
	runtime := h.coordinatorsOf(request.CoordinatorType)
	if topic, ok := h.servedInternalTopic(topicName); ok && !runtime.Loading(keys...) {
		return now(req, h.coordinators(req.Conn, request, topic, failure))
	}
	conn := req.Conn
	return later(req, func(ctx context.Context) kmsg.Response {
		made, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		topic, err := h.ensureInternalTopic(made, topicName)
		if err != nil {
			h.options.Logger.Error("failed to create the coordinator's internal topic", "topic", topicName, "err", err)
			err = fmt.Errorf("failed to create %s, retry: %w", topicName, kafka.CoordinatorNotAvailable)
		} else {
			loaded, cancel := context.WithTimeout(ctx, loadingTimeout)
			defer cancel()
			runtime.AwaitLoaded(loaded, keys...)
		}
		return h.coordinators(conn, request, topic, func(key string) error { return cmp.Or(denied[key], err) })
	})
}

// loadingTimeout limits the wait for a coordinator to load. After that, the client gets the coordinator's address
// anyway, and retries there.
const loadingTimeout = 5 * time.Second

func (h *Handlers) coordinatorsOf(kind int8) *coordinator.Runtime {
	if kind != transactionCoordinator {
		return h.options.Groups.Runtime()
	}
	return h.options.Transactions.Runtime()
}

// keysToFind returns the group or transactional ids of the valid, authorized keys, and an error for each remaining key.
func keysToFind(c caller, request *kmsg.FindCoordinatorRequest) (allowed []string, denied map[string]error) {
	resource, denied := acl.Group, map[string]error{}
	if request.CoordinatorType == transactionCoordinator {
		resource = acl.TransactionalID
	}
	for _, key := range keysOf(request) {
		id, err := coordinatedID(request, key)
		if request.CoordinatorType == shareCoordinator {
			err = cmp.Or(c.need(access.ClusterAction, acl.Cluster()), err)
		} else {
			err = c.need(access.Describe, resource(key))
		}
		if err != nil {
			denied[key] = err
		} else {
			allowed = append(allowed, id)
		}
	}
	return allowed, denied
}

// coordinatedID returns the group id or transactional id in a FindCoordinator key. For a share coordinator key it
// returns the group id, because the group coordinator also stores the group's share partition state.
func coordinatedID(request *kmsg.FindCoordinatorRequest, key string) (string, error) {
	if request.CoordinatorType != shareCoordinator {
		return key, nil
	}
	parts := strings.Split(key, ":")
	if len(parts) < 3 {
		return "", fmt.Errorf("the key must have the form GROUP:TOPIC_ID:PARTITION: %w", kafka.InvalidRequest)
	}
	return strings.Join(parts[:len(parts)-2], ":"), nil
}

func keysOf(request *kmsg.FindCoordinatorRequest) []string {
	if request.Version < manyCoordinatorsFrom {
		return []string{request.CoordinatorKey}
	}
	return request.CoordinatorKeys
}

// topicOfCoordinator returns the internal topic for the requested coordinator type.
func topicOfCoordinator(request *kmsg.FindCoordinatorRequest) (string, error) {
	switch kind := request.CoordinatorType; {
	case kind == groupCoordinator:
		return kafka.GroupMetadataTopic, nil
	case kind == transactionCoordinator:
		return kafka.TransactionStateTopic, nil
	case kind == shareCoordinator && request.Version >= 6:
		return kafka.GroupMetadataTopic, nil
	default:
		return "", fmt.Errorf("unknown coordinator type %d: %w", kind, kafka.InvalidRequest)
	}
}

// manyCoordinatorsFrom is the first FindCoordinator version that accepts a list of keys.
const manyCoordinatorsFrom = 4

// coordinators builds the response for all keys. failure returns a key's error, or nil.
func (h *Handlers) coordinators(conn *wire.Conn, request *kmsg.FindCoordinatorRequest, topic *image.Topic,
	failure func(key string) error,
) *kmsg.FindCoordinatorResponse {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	if request.Version < manyCoordinatorsFrom {
		one := h.coordinator(conn, request.CoordinatorKey, topic, failure(request.CoordinatorKey))
		resp.ErrorCode, resp.ErrorMessage = one.ErrorCode, one.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = one.NodeID, one.Host, one.Port
		return resp
	}
	for _, key := range request.CoordinatorKeys {
		id, _ := coordinatedID(request, key) // failure(key) reports an invalid key
		one := h.coordinator(conn, id, topic, failure(key))
		one.Key = key
		resp.Coordinators = append(resp.Coordinators, one)
	}
	return resp
}

func (h *Handlers) coordinator(conn *wire.Conn, key string, topic *image.Topic, failed error,
) kmsg.FindCoordinatorResponseCoordinator {
	result := kmsg.NewFindCoordinatorResponseCoordinator()
	result.Key, result.NodeID, result.Port = key, -1, -1
	noMessage := ""
	result.ErrorMessage = &noMessage // empty on success, as in Kafka
	if failed == nil {
		partition := kafka.CoordinatorPartition(key, int32(len(topic.Partitions)))
		img, leader := h.leaders(conn), topic.Partitions[partition].Leader
		if p, found := img.PartitionByID(kafka.TopicIDPartition{ID: topic.ID, Partition: partition}); found {
			leader = p.Leader
		}
		broker, alive := img.Alive(leader)
		if alive && h.reachable(broker, conn) {
			result.NodeID = int32(broker.ID)
			result.Host, result.Port = h.address(broker, conn)
			return result
		}
		failed = fmt.Errorf("%s-%d has no leader: %w", topic.Name, partition, kafka.CoordinatorNotAvailable)
		if alive {
			failed = fmt.Errorf("broker %d does not advertise listener %s: %w", broker.ID, conn.Listener,
				kafka.CoordinatorNotAvailable)
		}
	}
	result.ErrorCode, result.ErrorMessage = fail(failed)
	return result
}
