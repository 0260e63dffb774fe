package api

import (
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// replaceAll sends an AlterConfigs request with settings of the form NAME=VALUE, separated by spaces.
func (n *testNode) replaceAll(kind kmsg.ConfigResourceType, name, settings string) (kafka.Errno, string) {
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	request := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}}
	result := ask[*kmsg.AlterConfigsResponse](n, request, 2).Resources[0]
	return kafka.Errno(result.ErrorCode), deref(result.ErrorMessage)
}

func TestAlterConfigsRemovesNoRecordsOfATieredTopicByOmission(t *testing.T) {
	const tiered, disabling = "remote.storage.enable=true ", "remote.log.delete.on.disable=true "
	for name, test := range map[string]struct {
		before, request string
		empty           bool
		keep, reset     string // what the error offers; both are "" if the request is accepted
	}{
		"retention": {before: tiered + "retention.ms=-1", keep: "retention.ms=-1", reset: "retention.ms=604800000"},
		"a size":    {before: tiered + "retention.bytes=-1", keep: "retention.bytes=-1", reset: "retention.bytes=1000000"},
		"compaction": {
			before: tiered + "cleanup.policy=compact", keep: "cleanup.policy=compact", reset: "cleanup.policy=delete",
		},
		"tombstones and the lag": {
			before: tiered + "cleanup.policy=compact delete.retention.ms=99999999 min.compaction.lag.ms=5", request: "cleanup.policy=compact",
			keep: "delete.retention.ms=99999999 and min.compaction.lag.ms=5", reset: "delete.retention.ms=86400000 and min.compaction.lag.ms=0",
		},
		"tiered storage": {
			before: tiered, request: disabling, keep: "remote.storage.enable=true", reset: "remote.storage.enable=false",
		},
		"what stays local": {
			before: tiered + "local.retention.ms=7000", request: disabling + "remote.storage.enable=false",
			keep: "local.retention.ms=7000", reset: "local.retention.ms=5000",
		},
		"the full set":                   {before: tiered + "retention.ms=-1", request: tiered + "retention.ms=-1 segment.ms=5"},
		"a shorter retention by name":    {before: tiered + "retention.ms=-1", request: "retention.ms=6000"},
		"the default keeps more":         {before: tiered + "retention.ms=6000 local.retention.ms=6000"},
		"retention of a compacted topic": {before: tiered + "cleanup.policy=compact retention.ms=-1", request: "cleanup.policy=compact"},
		"an empty topic":                 {before: tiered + "retention.ms=-1", empty: true},
		"an untiered topic":              {before: "remote.storage.enable=false retention.ms=-1"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, choice := range []string{test.keep, test.reset} {
				n := newTestNode(t, map[string]string{"log.retention.bytes": "1000000", "log.local.retention.ms": "5000"})
				n.handlers.options.RemoteStorageDefault = true
				n.createTopic("t", 1)
				if !test.empty {
					n.produce("t", 0, "a")
				}
				n.replaceAll(ofTopic, "t", disabling+test.before)
				before := n.topic("t").Configs
				code, message := n.replaceAll(ofTopic, "t", test.request)
				if choice == "" {
					if code != 0 {
						t.Errorf("%v: %s", code, message)
					}
					return
				}
				if code != kafka.InvalidConfig || !strings.Contains(message, choice) || !maps.Equal(before, n.topic("t").Configs) {
					t.Errorf("%v %q, want an offer of %s; the topic has %v", code, message, choice, n.topic("t").Configs)
				}
				if code, message := n.replaceAll(ofTopic, "t", test.request+" "+strings.ReplaceAll(choice, " and", "")); code != 0 {
					t.Errorf("with %s: %v %s", choice, code, message)
				}
			}
		})
	}
}

func TestOwnSettingsOfATieredTopicStayUnlessTheyAreNamed(t *testing.T) {
	n := newTestNode(t, nil)
	for topic, tiered := range map[string]string{"tiered": "true", "local": "false"} {
		n.createTopic(topic, 1, remoteStorage, tiered, "firn.remote.delete", "false", "firn.index", "key")
		if code, message := n.replaceAll(ofTopic, topic, remoteStorage+"="+tiered); code != 0 {
			t.Fatal(code, message)
		}
		got := n.topic(topic).Configs
		if stays := tiered == "true"; (got["firn.remote.delete"] == "false") != stays || (got["firn.index"] == "key") != stays {
			t.Errorf("%s has %v", topic, got)
		}
	}
	n.alterOne(ofTopic, "tiered", kmsg.IncrementalAlterConfigOpDelete, "firn.index", "")
	if got, set := n.topic("tiered").Configs["firn.index"]; set {
		t.Errorf("firn.index is %q after its deletion", got)
	}
}

func TestAlterConfigsShortensNoInheritedDefaultByOmission(t *testing.T) {
	n := newTestNode(t, nil)
	for i, step := range []struct {
		request string
		want    kafka.Errno
	}{
		{"log.retention.ms=-1", 0},
		{"", 0}, // no topic inherits it yet
		{"log.retention.ms=-1", 0},
		{"message.max.bytes=5000", kafka.InvalidConfig},
		{"message.max.bytes=5000 log.retention.ms=-1", 0},
		{"log.retention.ms=5", 0},
		{"", 0},
	} {
		if i == 2 {
			n.createTopic("t", 1)
		}
		if code, message := n.replaceAll(ofBroker, "", step.request); code != step.want {
			t.Errorf("step %d: %v (%s), want %v", i, code, message, step.want)
		}
	}
}
