package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	sourceTopic   = int8(kmsg.ConfigSourceDynamicTopicConfig)
	sourceDefault = int8(kmsg.ConfigSourceDefaultConfig)
)

// wantTiered checks what a topic shows of its remote storage, and what it really has.
func (n *testNode) wantTiered(topic, value string, source int8) {
	n.t.Helper()
	_, settings := n.describe(ofTopic, topic, []string{remoteStorage})
	got := settings[remoteStorage]
	if deref(got.Value) != value || int8(got.Source) != source {
		n.t.Errorf("%s of %s: %q from source %d, want %q from %d", remoteStorage, topic, deref(got.Value), got.Source,
			value, source)
	}
	if source == sourceDefault && len(got.ConfigSynonyms) > 0 {
		n.t.Errorf("%s of %s has synonyms: %+v", remoteStorage, topic, got.ConfigSynonyms)
	}
	p := must(n.replicas.Partition(kafka.TopicPartition{Topic: topic}))
	if p.Config().RemoteStorageEnable != (value == "true") {
		n.t.Errorf("%s shows %s=%s and does something else", topic, remoteStorage, value)
	}
}

// TestWhatIsTieredByDefault: with a real store every new topic is tiered unless it says otherwise, or cannot be;
// internal topics are not.
//
// Internal topics stay local regardless of the default.
func TestWhatIsTieredByDefault(t *testing.T) {
	n := newTestNode(t, map[string]string{"log.retention.ms": "100000"})
	n.createTopic("before", 1)
	n.handlers.options.RemoteStorageDefault = true
	n.handlers.options.AutoCreateTopics = true
	n.createTopic("plain", 1)
	n.createTopic("no", 1, remoteStorage, "False")
	n.createTopic("yes", 1, remoteStorage, "TRUE")
	// Kafka allows these settings for a topic that is not tiered.
	n.createTopic("capped", 1, "local.retention.ms", "100001")
	n.createTopic("unfit", 1, "local.retention.ms", "1", "remote.log.copy.disable", "true")
	req := metadataFor("automatic")
	req.AllowAutoTopicCreation = true
	ask[*kmsg.MetadataResponse](n, req, 9)
	for _, internal := range []string{"__consumer_offsets", "__transaction_state"} {
		n.handlers.options.InternalTopics[internal] = InternalTopic{
			Partitions: 1, ReplicationFactor: 1, Configs: map[string]string{"cleanup.policy": "delete"},
		}
		must(n.handlers.ensureInternalTopic(t.Context(), internal))
		n.wantTiered(internal, "false", sourceDefault)
	}
	n.wantTiered("before", "false", sourceDefault)
	n.wantTiered("plain", "true", sourceDefault)
	n.wantTiered("no", "false", sourceTopic)
	n.wantTiered("yes", "true", sourceTopic)
	n.wantTiered("capped", "true", sourceDefault)
	n.wantTiered("unfit", "false", sourceDefault)
	n.wantTiered("automatic", "true", sourceDefault)
}

// TestACreatedTopicIsAnsweredWithTheBrokersDefault as DescribeConfigs shows it later.
func TestACreatedTopicIsAnsweredWithTheBrokersDefault(t *testing.T) {
	n := newTestNode(t, nil)
	n.handlers.options.RemoteStorageDefault = true
	req := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "a", 1, 1
	req.Topics = append(req.Topics, topic)
	for _, setting := range ask[*kmsg.CreateTopicsResponse](n, req, 7).Topics[0].Configs {
		if setting.Name == remoteStorage && (setting.Source != sourceDefault || deref(setting.Value) != "true") {
			t.Errorf("%s is %q from source %d", setting.Name, deref(setting.Value), setting.Source)
		}
	}
}

// TestAnotherDefaultLeavesTheTieringOfTopics as it is: neither begins nor ends it without being asked to.
func TestAnotherDefaultLeavesTheTieringOfTopics(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("local", 1)
	n.handlers.options.RemoteStorageDefault = true
	n.createTopic("tiered", 1)
	n.wantTiered("local", "false", sourceDefault)
	n.handlers.options.RemoteStorageDefault = false
	n.wantTiered("tiered", "true", sourceTopic) // the topic differs from what a new one would get
	if code, _ := n.alterOne(ofTopic, "tiered", kmsg.IncrementalAlterConfigOpDelete, remoteStorage, ""); code != kafka.InvalidConfig {
		t.Errorf("to take it back would remove what is remote, and is answered %v", code)
	}
}

// TestRemoteStorageIsTakenBack to the broker's default, and is not switched off by a tool that compares settings.
func TestRemoteStorageIsTakenBack(t *testing.T) {
	const removal = "remote.log.delete.on.disable"
	n := newTestNode(t, nil)
	n.createTopic("released", 1, remoteStorage, "true") // as the first release kept what it gave by default
	n.createTopic("removed", 1, remoteStorage, "true", removal, "true")
	n.createTopic("no", 1, remoteStorage, "false")
	n.handlers.options.RemoteStorageDefault = true
	n.createTopic("plain", 1, removal, "true")
	for _, topic := range []string{"released", "removed", "no", "plain"} {
		if code, message := n.alterOne(ofTopic, topic, kmsg.IncrementalAlterConfigOpDelete, remoteStorage, ""); code != 0 {
			t.Errorf("%s: %v %s", topic, code, message)
		}
	}
	n.wantTiered("released", "true", sourceDefault)
	n.wantTiered("removed", "false", sourceDefault)
	n.wantTiered("no", "false", sourceDefault)
	n.wantTiered("plain", "true", sourceDefault)

	// What an old client does not name goes back to what it inherits.
	req := kmsg.NewPtrAlterConfigsRequest()
	resource := kmsg.NewAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = ofTopic, "plain"
	value := "true"
	resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: removal, Value: &value})
	req.Resources = append(req.Resources, resource)
	if got := ask[*kmsg.AlterConfigsResponse](n, req, 2).Resources[0]; got.ErrorCode != 0 {
		t.Errorf("AlterConfigs: %+v", got)
	}
	n.wantTiered("plain", "true", sourceDefault)

	if code, message := n.alterOne(ofTopic, "plain", kmsg.IncrementalAlterConfigOpSet, remoteStorage, "FALSE"); code != 0 {
		t.Errorf("switched off: %v %s", code, message)
	}
	n.wantTiered("plain", "false", sourceTopic)
}
