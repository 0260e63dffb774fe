package records

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The classes of Kafka 4.4 have encoded these records into testdata, with the shutdown request as an unknown tag.
func TestStreamsRecordsAreThoseOfKafka(t *testing.T) {
	pairs, golden := []KeyValue{{Key: "k", Value: "v"}}, readGolden(t, "testdata/kafka-4.4-streams.golden")
	ofGroup := func(kind Kind) Key { return Key{Kind: kind, Group: "group"} }
	ofMember := func(kind Kind) Key { return Key{Kind: kind, Group: "group", Member: "member"} }
	tasks := []TaskIDs{{Subtopology: "1", Partitions: []int32{3}}}
	for name, want := range map[string]struct {
		key   Key
		value value
	}{
		"metadata":  {ofGroup(StreamsMetadata), &StreamsMetadataValue{Epoch: 9, MetadataHash: 5, AssignmentConfigs: pairs}},
		"shutdown":  {ofGroup(StreamsMetadata), &StreamsMetadataValue{Epoch: 9, ValidatedTopologyEpoch: -1, ShutdownRequestedBy: "m"}},
		"member":    {ofMember(StreamsMember), &StreamsMemberValue{text("i"), text("r"), "c", "/h", 7, 1, "p", &Endpoint{"h", 65000}, pairs}},
		"anonymous": {ofMember(StreamsMember), &StreamsMemberValue{RebalanceTimeoutMs: -1}},
		"target":    {ofGroup(StreamsTarget), &ConsumerTargetValue{Epoch: 9, TimestampMs: at}},
		"tasks":     {ofMember(StreamsTargetMember), &StreamsTargetMemberValue{Tasks{1: tasks}}},
		"current":   {ofMember(StreamsCurrentMember), &StreamsCurrentMemberValue{9, 8, 2, Tasks{{{"0", []int32{0, 2}, []int32{7, 9}}}}, Tasks{1: tasks}}},
		"topology": {ofGroup(StreamsTopology), &StreamsTopologyValue{Subtopologies: []Subtopology{{
			SubtopologyID: "0", SourceTopics: []string{"a"}, RepartitionSinkTopics: []string{"s"},
			StateChangelogTopics:    []kmsg.TopicInfo{{Topic: "c", ReplicationFactor: 3, Configs: pairs}},
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "r", NumPartitions: 4}},
			CopartitionGroups:       []CopartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{1}}},
		}}}},
	} {
		key, encoded := golden[name][0], golden[name][1]
		if got, err := ParseKey(key); err != nil || got != want.key || !bytes.Equal(want.key.Encode(), key) {
			t.Errorf("%s: the key is read as %+v, %v", name, got, err)
		}
		if got := want.value.Append(nil); !bytes.Equal(got, encoded) {
			t.Errorf("%s: the value is\n%x, want\n%x", name, got, encoded)
		}
		into := reflect.New(reflect.TypeOf(want.value).Elem()).Interface().(value)
		if err := into.Parse(encoded); err != nil || !reflect.DeepEqual(into, want.value) {
			t.Errorf("%s: the value is read as %+v, %v", name, into, err)
		}
		for end := range encoded {
			if into.Parse(encoded[:end]) == nil {
				t.Errorf("%s: %d of %d bytes are accepted", name, end, len(encoded))
			}
		}
	}
}
