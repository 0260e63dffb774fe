package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
)

// levelOfAPI returns the feature level from which an API is advertised and served.
func levelOfAPI(key int16) int16 {
	switch k := kmsg.Key(key); {
	case k >= kmsg.ShareGroupHeartbeat && k <= kmsg.ShareAcknowledge,
		k >= kmsg.InitializeShareGroupState && k <= kmsg.UnregisterController:
		return feature.Kafka44APIs
	}
	return 0
}

// level returns the cluster's feature level.
func (h *Handlers) level() int16 { return h.options.Metadata.Image().FeatureLevel(command.Feature) }

// advertised returns the API keys and version ranges that ApiVersions lists at the given feature level.
func advertised(level int16) []kmsg.ApiVersionsResponseApiKey {
	var keys []kmsg.ApiVersionsResponseApiKey
	for _, served := range wire.APIs() {
		if level < levelOfAPI(served.Key) {
			continue
		}
		if level < feature.Kafka44APIs {
			served.Max = maxOfKafka42(served)
		}
		keys = append(keys, kmsg.ApiVersionsResponseApiKey{
			ApiKey: served.Key, MinVersion: served.Min, MaxVersion: served.Max,
		})
	}
	return keys
}

// maxOfKafka42 returns the highest version of an API to advertise below feature.Kafka44APIs, which matches Kafka 4.2.
// The cluster may then still have older brokers, and clients assume that all brokers run the release that the
// advertised versions indicate.
func maxOfKafka42(api wire.API) int16 {
	switch api.Key {
	case wire.KeyApiVersions, wire.KeyDescribeLogDirs:
		return 4
	case wire.KeyTxnOffsetCommit:
		return 5
	case wire.KeyDeleteGroups:
		return 2
	}
	return api.Max
}

// gated makes routes reject requests while the cluster is below the feature level of their API.
func (h *Handlers) gated(routes map[int16]route) map[int16]route {
	for key, handle := range routes {
		needed, name := levelOfAPI(key), kmsg.NameForKey(key)
		if needed == 0 {
			continue
		}
		routes[key] = func(ctx context.Context, req *wire.Request) wire.Reply {
			tooLow := command.NeedLevel(name, needed, h.level())
			if tooLow == nil {
				return handle(ctx, req)
			}
			request, err := decode(req, kmsg.RequestForKey(key))
			if err != nil {
				return malformed(err)
			}
			return rejected(req, request, tooLow)
		}
	}
	return routes
}
