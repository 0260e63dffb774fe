package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestTheAPIsOfKafka44AreAdvertised(t *testing.T) {
	n := newTestNode(t, nil)
	response := n.expect(apitest.Names{}.Request(wire.KeyApiVersions)).(*kmsg.ApiVersionsResponse)
	versions, features := map[int16]int16{}, map[string]int16{}
	for _, api := range response.ApiKeys {
		versions[api.ApiKey] = api.MaxVersion
	}
	for _, feature := range response.FinalizedFeatures {
		features[feature.Name] = feature.MaxVersionLevel
	}
	got := []int16{
		versions[18], versions[28], versions[35], versions[42], versions[76], versions[88],
		features["metadata.version"], features["share.version"], features["streams.version"],
	}
	if want := []int16{5, 6, 5, 3, 1, 1, 33, 2, 1}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	n.expect(apitest.StreamsJoin("g", "m", apitest.Aggregation("g", "not a name")...), kafka.StreamsInvalidTopology)
}

func TestAClientThatReachesTheWrongNodeMustBootstrapAgain(t *testing.T) {
	n := newTestNode(t, nil)
	own, node := new(n.meta.Image().ClusterID.String()), int32(testBroker)
	to := func(cluster *string, node int32) kmsg.Request {
		return &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", ClusterID: cluster, NodeID: node}
	}
	n.expect(to(nil, -1))
	n.expect(to(own, node))
	n.expect(to(own, node+1), kafka.RebootstrapRequired)
	n.expect(to(new("other"), node), kafka.RebootstrapRequired)
	n.expect(to(own, -1), kafka.InvalidRequest)
	n.expect(to(nil, node), kafka.InvalidRequest)
}

func TestOnlyAFormerVoterCanBeUnregistered(t *testing.T) {
	n := newTestNode(t, nil)
	n.handlers.options.Quorum = &fakeQuorum{state: image.Quorum{Leader: 50, Nodes: []image.QuorumNode{{ID: 51, Wanted: true}, {ID: 52}}}}
	n.expect(&kmsg.UnregisterControllerRequest{ControllerID: 51}, kafka.InvalidRequest)
	n.expect(&kmsg.UnregisterControllerRequest{ControllerID: 52})
	n.expect(&kmsg.UnregisterControllerRequest{ControllerID: 53}, kafka.ControllerIDNotRegistered)
}
