package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

func TestWeakeningUndoOrAHoldRequiresAlterOnTheCluster(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("t", 1, "remote.storage.enable", "true")
	n.secure("ALLOW alice ALL TOPIC t", "ALLOW alice ALTER_CONFIGS CLUSTER")
	alice, remove := n.as("alice"), kmsg.IncrementalAlterConfigOpDelete
	for i, step := range []struct {
		by          *testNode
		op          kmsg.IncrementalAlterConfigOp
		name, value string
		want        kafka.Errno
	}{
		{alice, set, settings.UndoMs, "999999999", 0},
		{alice, set, settings.UndoMs, "999999998", kafka.ClusterAuthorizationFailed},
		{alice, remove, settings.UndoMs, "", kafka.ClusterAuthorizationFailed},
		{n, remove, settings.UndoMs, "", 0},
		{alice, set, settings.DefaultUndoMs, "5", kafka.ClusterAuthorizationFailed},
		{n, set, settings.DefaultUndoMs, "5", 0},
		{alice, set, settings.Hold, "true", 0},
		{alice, set, settings.Hold, "false", kafka.ClusterAuthorizationFailed},
		{n, remove, settings.Hold, "", kafka.PolicyViolation},
		{n, set, "remote.log.delete.on.disable", "true", 0},
		{n, set, "remote.storage.enable", "false", kafka.PolicyViolation},
		{n, set, settings.Hold, "false", 0},
		{n, set, "remote.storage.enable", "false", 0},
	} {
		kind, resource := ofTopic, "t"
		if step.name == settings.DefaultUndoMs {
			kind, resource = kmsg.ConfigResourceTypeBroker, ""
		}
		if code, message := step.by.alterOne(kind, resource, step.op, step.name, step.value); code != step.want {
			t.Errorf("step %d, %s: %v (%s), want %v", i, step.name, code, message, step.want)
		}
	}
}

func TestAHoldOutlastsAlterConfigsThatOmitsItAndStopsDeletions(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("t", 1, settings.Hold, "true", settings.UndoMs, "999999999", "retention.ms", "5")
	n.produce("t", 0, "a", "b")
	request := kmsg.NewPtrAlterConfigsRequest()
	request.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: ofTopic, ResourceName: "t"}}
	n.expect(request)
	if got := n.topic("t").Configs; len(got) != 2 || got[settings.Hold] != "true" || got[settings.UndoMs] != "999999999" {
		t.Errorf("the settings are %v", got)
	}
	n.deleteRecords("t", 1, -1, kafka.PolicyViolation)
	n.deleteTopic("t", kafka.PolicyViolation)
}
