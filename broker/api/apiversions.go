package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
)

// apiVersions serves ApiVersions v0–v5. A request with a higher version gets a v0 response with UNSUPPORTED_VERSION and
// the supported range of ApiVersions itself, so that the client can retry.
func (h *Handlers) apiVersions(_ context.Context, req *wire.Request) wire.Reply {
	resp := kmsg.NewPtrApiVersionsResponse()
	if req.UnsupportedVersion {
		own, _ := wire.LookupAPI(wire.KeyApiVersions)
		resp.ErrorCode = int16(kafka.UnsupportedVersion)
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: own.Key, MinVersion: own.Min, MaxVersion: own.Max}}
		return wire.Reply{Response: wire.EncodeResponse(0, req.CorrelationID, resp)}
	}
	request, err := decode(req, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return malformed(err)
	}
	named := isSoftwareName(request.ClientSoftwareName) && isSoftwareName(request.ClientSoftwareVersion)
	if req.Version >= 3 && !named {
		resp.ErrorCode = int16(kafka.InvalidRequest)
		return now(req, resp)
	}
	if resp.ErrorCode = int16(h.checkDestination(request)); resp.ErrorCode != 0 {
		return now(req, resp)
	}
	if isLibrdkafka(request.ClientSoftwareName) {
		req.Conn.Librdkafka.Store(true)
	}
	h.tellFeatures(resp, req.Version)
	for _, served := range wire.APIs() {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{
			ApiKey: served.Key, MinVersion: served.Min, MaxVersion: served.Max,
		})
	}
	if probe, asked := tagged.ProbeAsked(request); asked && request.ClusterID != nil && h.options.FindProbe != nil {
		return later(req, func(ctx context.Context) kmsg.Response {
			tagged.TellSighting(resp, h.options.FindProbe(ctx, probe))
			return resp
		})
	}
	return now(req, resp)
}

// checkDestination returns REBOOTSTRAP_REQUIRED if the client meant to reach another node or cluster (KIP-1242).
func (h *Handlers) checkDestination(request *kmsg.ApiVersionsRequest) kafka.Errno {
	switch named := request.ClusterID != nil; {
	case named != (request.NodeID != -1):
		return kafka.InvalidRequest
	case named && (kafka.BrokerID(request.NodeID) != h.options.BrokerID || h.checkCluster(request.ClusterID) != nil):
		return kafka.RebootstrapRequired
	}
	return kafka.None
}

// kafkaFeature is one of Kafka's features (KIP-584). It is finalized at its highest level.
type kafkaFeature struct {
	name     string
	min, max int16
}

// kafkaFeatures returns the Kafka features to advertise. metadata.version matches the advertised API versions. Clients
// use the other features to choose their group and transaction protocols. kraft.version does not apply.
func kafkaFeatures() []kafkaFeature {
	return []kafkaFeature{
		{"metadata.version", 33, 33}, // Kafka 4.4
		{"group.version", 0, 1},      // 1: groups of the consumer protocol (KIP-848)
		// 2: the producer epoch is bumped for each transaction, and partitions are added implicitly (KIP-890).
		{"transaction.version", 0, 2},
		{"share.version", 0, 2},   // 1: share groups (KIP-932); 2: dead letters (KIP-1191)
		{"streams.version", 0, 1}, // 1: streams groups (KIP-1071)
	}
}

// tellFeatures adds the supported and finalized features, Kafka's and firn's. Below v4, the supported features must
// omit those whose minimum level is 0 (KAFKA-17011).
func (h *Handlers) tellFeatures(resp *kmsg.ApiVersionsResponse, version int16) {
	add := func(name string, lowest, highest, finalized int16) {
		if lowest > 0 || version >= 4 {
			supported := kmsg.NewApiVersionsResponseSupportedFeature()
			supported.Name, supported.MinVersion, supported.MaxVersion = name, lowest, highest
			resp.SupportedFeatures = append(resp.SupportedFeatures, supported)
		}
		if finalized > 0 {
			level := kmsg.NewApiVersionsResponseFinalizedFeature()
			level.Name, level.MinVersionLevel, level.MaxVersionLevel = name, finalized, finalized
			resp.FinalizedFeatures = append(resp.FinalizedFeatures, level)
		}
	}
	img := h.options.Metadata.Image()
	for _, f := range kafkaFeatures() {
		add(f.name, f.min, f.max, f.max)
	}
	for _, own := range h.options.Features {
		add(own.Name, own.Min, own.Max, img.FeatureLevel(own.Name))
	}
	resp.FinalizedFeaturesEpoch = int64(img.Index) // clients take the response with the highest epoch
}

// isSoftwareName reports whether a client software name or version is valid (KIP-511): ASCII letters and digits, and
// between them also '-' and '.'.
func isSoftwareName(name string) bool {
	for i := range len(name) {
		c := name[i]
		alphanumeric := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		inner := i > 0 && i < len(name)-1
		if !alphanumeric && !(inner && (c == '-' || c == '.')) {
			return false
		}
	}
	return name != ""
}
