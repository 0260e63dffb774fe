package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/metastore/command"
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

func TestChangedSettingsAreAuditedWithTheirValues(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("t", 1)
	lines := n.secure("ALLOW alice ALL TOPIC t")
	for _, step := range []struct {
		op          kmsg.IncrementalAlterConfigOp
		value, want string
	}{
		{kmsg.IncrementalAlterConfigOpSet, "3600000", "audit.old.retention.ms=604800000 audit.new.retention.ms=3600000\n"},
		{kmsg.IncrementalAlterConfigOpDelete, "", "audit.old.retention.ms=3600000 audit.new.retention.ms=604800000\n"},
	} {
		n.as("alice").alterOne(kmsg.ConfigResourceTypeTopic, "t", step.op, "retention.ms", step.value)
		if !strings.HasSuffix(lines.String(), "audit.settings=retention.ms "+step.want) {
			t.Errorf("%q is missing in %s", step.want, lines)
		}
	}
	secrets := map[string]string{
		"listener.name.a.ssl.key.password": "hush", "sasl.jaas.config": "hush", "unknown": "hush",
		"sasl.oauthbearer.jwks.endpoint.url": "https://u:hush@localhost",
	}
	for name := range secrets {
		if got := n.handlers.auditedValues(n.meta.Image(), command.AlterConfigs{Resource: command.ResourceBroker}, secrets)(name); got != "[hidden]" {
			t.Errorf("%s is shown as %s", name, got)
		}
	}
}

func TestReadsAreAuditedOnceWithoutAllocating(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		lines := q.secure("ALLOW * READ TOPIC a", "ALLOW * READ GROUP g")
		q.handlers.options.Audit.WithReads(true)
		bob := q.as("bob")
		q.fill(5)
		q.member("a").fetch("0-4x1")
		ask[*kmsg.FetchResponse](q.as("idle"), fetchRequest("", q.id, 5), 13)
		for range 2 {
			ask[*kmsg.FetchResponse](bob, fetchRequest("", q.id, 0), 13)
		}
		for words, want := range map[string]int{
			"msg=read ": 2, "User:bob audit.host=127.0.0.1 audit.topic=a audit.api=Fetch": 1,
			"User:alice audit.host=127.0.0.1 audit.topic=a audit.api=ShareFetch": 1,
		} {
			if strings.Count(lines.String(), words) != want {
				t.Errorf("not %d lines with %q in\n%s", want, words, lines)
			}
		}
		if got := testing.AllocsPerRun(100, func() { q.handlers.auditRead(bob.conn, wire.KeyFetch, "a") }); got != 0 {
			t.Errorf("%v allocations", got)
		}
	})
}
