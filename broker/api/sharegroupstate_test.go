package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func TestShareGroupAPIsNeedLevel7(t *testing.T) {
	n := newTestNode(t, nil)
	for _, api := range wire.APIs() {
		if strings.Contains(api.Name, "ShareGroup") {
			n.expect(apitest.Names{Topic: "t", Group: "g"}.Request(api.Key), kafka.UnsupportedVersion)
		}
	}
	n.raiseLevel(command.Level7)
	for _, key := range []int16{wire.KeyInitializeShareGroupState, wire.KeyDeleteShareGroupState, wire.KeyReadShareGroupStateSummary} {
		n.expect(apitest.Names{Group: "g"}.Request(key), kafka.InvalidRequest)
	}
	n.expect(coordinatorOf(shareCoordinator, "g"), kafka.InvalidRequest)
	key := "a:b:" + kafka.TopicID{1}.String() + ":0"
	if got := n.expect(coordinatorOf(shareCoordinator, key)).(*kmsg.FindCoordinatorResponse).Coordinators[0]; got.Key != key {
		t.Errorf("%+v", got)
	}
	n.secure("ALLOW alice ALL GROUP *")
	n.as("alice").expect(coordinatorOf(shareCoordinator, key), kafka.ClusterAuthorizationFailed)
}
