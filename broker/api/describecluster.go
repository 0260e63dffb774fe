package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
)

// authorizedOperationsUnknown is Kafka's value for authorized operations that were not requested or are unknown.
const authorizedOperationsUnknown = -2147483648

// All ACL operations that apply to the cluster and to a topic, as bit fields.
const (
	allClusterOperations int32 = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
	allTopicOperations   int32 = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
)

// The endpoint types of DescribeCluster v1 and later (KIP-919).
const (
	endpointBrokers     int8 = 1
	endpointControllers int8 = 2
)

// describeCluster serves DescribeCluster v0–v2. It supports only the broker endpoint type, because clients cannot
// connect to firn's controllers.
func (h *Handlers) describeCluster(req *wire.Request, request *kmsg.DescribeClusterRequest) wire.Reply {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ClusterAuthorizedOperations = authorizedOperationsUnknown
	if req.Version >= 1 && request.EndpointType != endpointBrokers {
		code := kafka.UnsupportedEndpointType
		if request.EndpointType == endpointControllers {
			code = kafka.MismatchedEndpointType
		}
		text := "this is a broker listener: request endpoint type 1 (brokers)"
		resp.ErrorCode, resp.ErrorMessage = int16(code), &text
		return now(req, resp)
	}
	if request.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = h.caller(req).clusterOperations()
	}
	img := h.options.Metadata.Image()
	resp.EndpointType = endpointBrokers
	resp.ClusterID = img.ClusterID.String()
	resp.ControllerID = int32(h.controllerFor(img, req.Conn))
	described := img.AliveBrokers()
	if request.IncludeFencedBrokers {
		described = img.Brokers
	}
	for _, broker := range h.brokers(described, req.Conn) {
		registered, _ := img.Broker(kafka.BrokerID(broker.NodeID))
		resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{
			NodeID: broker.NodeID, Host: broker.Host, Port: broker.Port, Rack: broker.Rack, IsFenced: registered.Fenced,
		})
	}
	if own, known := img.Broker(h.options.BrokerID); known && h.options.HTTP != nil && httpaddr.Asks(request) {
		host, _ := h.address(own, req.Conn)
		h.options.HTTP().ForClient(host, audit.AddressOf(req.Conn.Local), req.Conn.Remote).Tell(resp)
	}
	if own, known := img.Broker(h.options.BrokerID); known && h.options.RegistryListener != nil {
		if listener, open := h.options.RegistryListener(); open && httpaddr.AsksForRegistry(request) {
			host, _ := h.address(own, req.Conn)
			listener.RegistryFor(host, audit.AddressOf(req.Conn.Local), audit.AddressOf(req.Conn.Remote)).TellRegistry(resp)
		}
	}
	if tagged.Asked(&request.UnknownTags) {
		status := tagged.Status{Broker: h.options.BrokerID}
		if h.options.MetadataAge != nil {
			status.MetadataAge = h.options.MetadataAge()
		}
		status.AddTo(resp)
	}
	return now(req, resp)
}
