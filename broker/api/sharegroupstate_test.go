package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

func TestShareStateAPIsAndCoordinatorKeysAreChecked(t *testing.T) {
	n := newTestNode(t, nil)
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
