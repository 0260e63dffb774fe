package api

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// resourceClientMetrics is Kafka's CLIENT_METRICS config resource type. ListConfigResources accepts it, but firn has no
// such resources.
const resourceClientMetrics int8 = 16

// listConfigResources serves ListConfigResources v0–v1 (KIP-1142), which lists the resources that DescribeConfigs can
// describe. Only groups with config overrides are listed. v0 covers only client metrics resources, so its response is
// always empty.
func (h *Handlers) listConfigResources(req *wire.Request, request *kmsg.ListConfigResourcesRequest) wire.Reply {
	resp := kmsg.NewPtrListConfigResourcesResponse()
	if req.Version == 0 {
		return now(req, resp)
	}
	topics, brokers, groups := int8(command.ResourceTopic), int8(command.ResourceBroker), int8(command.ResourceGroup)
	known := []int8{topics, brokers, int8(resourceLoggers), resourceClientMetrics, groups}
	for _, kind := range request.ResourceTypes {
		if !slices.Contains(known, kind) {
			resp.ErrorCode = int16(kafka.UnsupportedVersion)
			return now(req, resp)
		}
	}
	wants := func(kind int8) bool {
		return len(request.ResourceTypes) == 0 || slices.Contains(request.ResourceTypes, kind)
	}
	add := func(kind int8, name string) {
		resource := kmsg.NewListConfigResourcesResponseConfigResource()
		resource.Name, resource.Type = listedName(name), kind
		resp.ConfigResources = append(resp.ConfigResources, resource)
	}
	img := h.options.Metadata.Image()
	if wants(topics) {
		for topic := range img.Topics() {
			add(topics, topic.Name)
		}
	}
	if wants(brokers) {
		for _, broker := range img.Brokers {
			add(brokers, strconv.Itoa(int(broker.ID)))
		}
	}
	if loggers := int8(resourceLoggers); wants(loggers) && h.options.LogLevel != nil {
		for _, broker := range img.Brokers {
			add(loggers, strconv.Itoa(int(broker.ID)))
		}
	}
	if wants(groups) {
		for _, group := range img.GroupConfigNames() {
			add(groups, group)
		}
	}
	return now(req, resp)
}
