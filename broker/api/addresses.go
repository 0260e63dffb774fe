package api

import (
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// address returns the host and port that broker advertises for the listener of conn. If it advertises none, the result
// is the connection's local address for the local broker, and an empty host for any other broker.
func (h *Handlers) address(broker *image.Broker, conn *wire.Conn) (host string, port int32) {
	for _, endpoint := range broker.Listeners {
		if endpoint.Name == conn.Listener && endpoint.Host != "" {
			return endpoint.Host, endpoint.Port
		}
	}
	if broker.ID != h.options.BrokerID {
		return "", -1
	}
	host, text, err := net.SplitHostPort(conn.Local.String())
	if err != nil {
		return conn.Local.String(), 0
	}
	number, _ := strconv.ParseInt(text, 10, 32)
	return host, int32(number)
}

// reachable reports whether broker has an address on the listener of conn. The local broker always does.
func (h *Handlers) reachable(broker *image.Broker, conn *wire.Conn) bool {
	if broker.ID == h.options.BrokerID {
		return true
	}
	host, _ := h.address(broker, conn)
	return host != ""
}

// brokers converts the given brokers to response entries, with their addresses for the listener of conn. It omits live
// brokers that have no such address. Fenced brokers are listed even without one, because clients do not connect to
// them.
func (h *Handlers) brokers(described []*image.Broker, conn *wire.Conn) []kmsg.MetadataResponseBroker {
	brokers := make([]kmsg.MetadataResponseBroker, 0, len(described))
	for _, broker := range described {
		if !broker.Fenced && !h.reachable(broker, conn) {
			continue
		}
		result := kmsg.NewMetadataResponseBroker()
		result.NodeID, result.Rack = int32(broker.ID), broker.Rack
		result.Host, result.Port = h.address(broker, conn)
		brokers = append(brokers, result)
	}
	return brokers
}

// controllerFor returns the broker to report to a client as the controller: the real controller if it is a live broker
// with the client's listener, and otherwise this broker, or NoBroker if this broker is not live. Any broker can stand
// in, because all forward requests to the controller.
func (h *Handlers) controllerFor(img *image.Image, conn *wire.Conn) kafka.BrokerID {
	if broker, alive := img.Alive(img.Controller); alive && h.reachable(broker, conn) {
		return img.Controller
	}
	if _, alive := img.Alive(h.options.BrokerID); alive {
		return h.options.BrokerID
	}
	return kafka.NoBroker
}

// unlisted returns the ids of the live brokers that advertise no address for the listener of conn.
func (h *Handlers) unlisted(img *image.Image, conn *wire.Conn) (ids []int32) {
	for _, broker := range img.Brokers {
		if !broker.Fenced && !h.reachable(broker, conn) {
			ids = append(ids, int32(broker.ID))
		}
	}
	return ids
}

// listenerNotFoundFrom is the first version of Metadata whose clients know LISTENER_NOT_FOUND.
const listenerNotFoundFrom = 6

// markUnlisted adjusts partitions for the brokers in unlisted, which lack the client's listener. As in Kafka, their
// replicas are reported as offline, and the partitions that they lead as leaderless.
func markUnlisted(partitions []kmsg.MetadataResponseTopicPartition, unlisted []int32, version int16) {
	for i := range partitions {
		p := &partitions[i]
		for _, replica := range p.Replicas {
			if slices.Contains(unlisted, replica) && !slices.Contains(p.OfflineReplicas, replica) {
				p.OfflineReplicas = append(p.OfflineReplicas, replica)
			}
		}
		if !slices.Contains(unlisted, p.Leader) {
			continue
		}
		p.Leader, p.ErrorCode = int32(kafka.NoBroker), int16(kafka.ListenerNotFound)
		if version < listenerNotFoundFrom {
			p.ErrorCode = int16(kafka.LeaderNotAvailable)
		}
	}
}
