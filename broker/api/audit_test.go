package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
)

func TestChangesOfTopicsAreAudited(t *testing.T) {
	n := newTestNode(t, nil)
	lines, alice := n.secure("ALLOW alice ALL TOPIC t", "ALLOW alice ALTER CLUSTER"), n.as("alice")
	create := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}}
	validate := &kmsg.CreateTopicsRequest{Topics: create.Topics, ValidateOnly: true}
	remove := &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}}
	reassign := &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{int32(testBroker)}}}},
	}}
	for _, c := range []struct {
		request     kmsg.Request
		what, attrs string // empty: no line
	}{
		{validate, "", ""},
		{create, "topic created", "audit.topic=t"},
		{create, "", ""},
		{&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}}, "partitions added", "audit.topic=t audit.total=2"},
		{apitest.Names{Topic: "t"}.Request(wire.KeyDeleteRecords), "records deleted", "audit.topic=t audit.partition=0"},
		{reassign, "reassignment started", "audit.topic=t audit.partition=0 audit.replicas=[7]"},
		{&kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "none", UpgradeType: 1}}}, "", ""},
		{remove, "topic deleted", "audit.topic=t"},
		{remove, "", ""},
	} {
		lines.Reset()
		served, _ := wire.LookupAPI(c.request.Key())
		ask[kmsg.Response](alice, c.request, served.Max)
		want := `msg="` + c.what + `" audit.principal=User:alice audit.host=127.0.0.1 ` + c.attrs
		if got := lines.String(); c.what == "" && got != "" || c.what != "" && strings.Count(got, want) != 1 {
			t.Errorf("%s wrote %q, want %q", served.Name, got, c.what)
		}
	}

	alice.expect(create)
	n.handlers.options.Metadata = hungUp{n.handlers.options.Metadata}
	lines.Reset()
	ask[kmsg.Response](alice, remove, 6)
	if got := lines.String(); !strings.Contains(got, "topic deleted") || !strings.Contains(got, "outcome=unknown") {
		t.Errorf("a client that disconnects leaves the lines %q", got)
	}
}
