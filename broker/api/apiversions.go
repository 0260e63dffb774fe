package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// apiVersions serves ApiVersions v0–v4. It is the first request on a connection, of a client that does not know us: a
// version above ours is answered in version 0, with the range that we do speak and nothing else.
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
	if req.Version >= 3 {
		if !isSoftwareName(request.ClientSoftwareName) || !isSoftwareName(request.ClientSoftwareVersion) {
			resp.ErrorCode = int16(kafka.InvalidRequest)
			return now(req, resp)
		}
		req.Conn.SetSoftware(wire.Software{Name: request.ClientSoftwareName, Version: request.ClientSoftwareVersion})
	}
	h.tellFeatures(resp, req.Version)
	for _, served := range wire.APIs() {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{
			ApiKey: served.Key, MinVersion: served.Min, MaxVersion: served.Max,
		})
	}
	return now(req, resp)
}

// featureLevels are the feature levels (KIP-584) that v3 and later carry, all of them at their highest.
// metadata.version is the one that goes with the versions of the APIs: 4.2-IV1. Clients take the others as a promise of
// what coordinators do. kraft.version says nothing here.
var featureLevels = [...]struct {
	name     string
	min, max int16
}{
	{"metadata.version", 29, 29},
	{"group.version", 0, 1},       // 1: groups of the consumer protocol (KIP-848)
	{"transaction.version", 0, 2}, // 2: an epoch for each transaction, which partitions join by themselves (KIP-890)
}

// tellFeatures lists the levels: Kafka's, and ours where they are finalized. Below v4 it must not say that a feature is
// supported whose lowest level is 0 (KAFKA-17011).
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
	for _, level := range featureLevels {
		add(level.name, level.min, level.max, level.max)
	}
	img := h.options.Metadata.Image()
	for _, own := range h.options.Features {
		add(own.Name, own.Min, own.Max, img.FeatureLevel(own.Name))
	}
	resp.FinalizedFeaturesEpoch = 0 // Kafka's never change while a broker runs
	if len(img.Features()) > 0 {
		resp.FinalizedFeaturesEpoch = int64(img.Index) // clients take the answer with the highest epoch
	}
}

// isSoftwareName tells whether a client may call itself or its version so (KIP-511): ASCII letters and digits, and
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
