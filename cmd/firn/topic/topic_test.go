package topic

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/tagged"
)

// TestOnlyTheNamedSettingsChange: the request holds one operation for each setting named and none for others.
func TestOnlyTheNamedSettingsChange(t *testing.T) {
	request := alterRequest{settings: []string{"retention.ms=5", "cleanup.policy=compact,delete", "a=b=c"},
		deletes: []string{"segment.ms", "segment.ms", "flush.ms"}}
	values, err := ParseChanges(request.settings, request.deletes)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, change := range operations(values) {
		text := fmt.Sprintf("delete %s", change.Name)
		if change.Op == kadm.SetConfig {
			text = fmt.Sprintf("set %s=%s", change.Name, *change.Value)
		}
		got = append(got, text)
	}
	want := []string{"set a=b=c", "set cleanup.policy=compact,delete", "delete flush.ms",
		"set retention.ms=5", "delete segment.ms"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestOutcomesOfSeveralTopics(t *testing.T) {
	names := []string{"new", "old", "lost"}
	responses := kadm.CreateTopicResponses{
		"new": {Topic: "new", NumPartitions: 4, ReplicationFactor: 1},
		"old": {Topic: "old", Err: kerr.TopicAlreadyExists, ErrMessage: "it is there",
			NumPartitions: -1, ReplicationFactor: -1},
	}
	created, err := createRequest{}.outcome(names, responses)
	if status := cli.ExitStatus(err); status != cli.ExitPartial || !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("status %d, error %v, want %d", status, err, cli.ExitPartial)
	}
	var out bytes.Buffer
	if err := created.WriteText(&out); err != nil {
		t.Fatal(err)
	}
	want := "TOPIC  STATUS                                    PARTITIONS  REPLICAS\n" +
		"new    created                                   4           1\n" +
		"old    failed: TOPIC_ALREADY_EXISTS: it is there  -           -\n" +
		"lost   failed: the broker's response does not include it  -           -\n"
	if got := singleSpaced(out.String()); got != singleSpaced(want) {
		t.Errorf("printed\n%s\nwant\n%s", out.String(), want)
	}

	_, err = createRequest{ifNotExists: true}.outcome(names[:2], responses)
	if err != nil {
		t.Errorf("--if-not-exists: %v", err)
	}
	unknown := kerr.UnknownTopicOrPartition.Code
	_, err = deleteOutcome([]string{"a", "b"}, &kmsg.DeleteTopicsResponse{Topics: []kmsg.DeleteTopicsResponseTopic{
		{Topic: new("a"), ErrorCode: unknown}, {Topic: new("b"), ErrorCode: unknown},
	}}, time.Time{})
	if status := cli.ExitStatus(err); status != cli.ExitFailed || !strings.HasPrefix(err.Error(), "all 2 topics failed") {
		t.Errorf("status %d, error %v, want %d", status, err, cli.ExitFailed)
	}
}

func TestDeleteSaysUntilWhenItCanBeUndone(t *testing.T) {
	response := &kmsg.DeleteTopicsResponse{
		Topics: []kmsg.DeleteTopicsResponseTopic{{Topic: new("final")}, {Topic: new("hour")}, {Topic: new("kept")}},
	}
	tagged.AddUndo(&response.Topics[1], 3_600_000)
	tagged.AddUndo(&response.Topics[2], tagged.Forever)
	deleted, err := deleteOutcome([]string{"final", "hour", "kept"}, response, time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	want := "TOPIC STATUS\nfinal deleted; this cannot be undone\n" +
		"hour deleted; `firn undo topic` can bring it back until at least 2030-01-02T04:04:05Z\n" +
		"kept deleted; `firn undo topic` can bring it back at any time\n"
	if err := deleted.WriteText(&out); err != nil || singleSpaced(out.String()) != want {
		t.Errorf("printed\n%s\nwant\n%s%v", out.String(), want, err)
	}
}

// singleSpaced makes the width of columns not matter.
func singleSpaced(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = strings.Join(strings.Fields(lines[i]), " ")
	}
	return strings.Join(lines, "\n")
}

func TestADescribedTopic(t *testing.T) {
	detail := kadm.TopicDetail{Topic: "flights", ID: kadm.TopicID{1}, Partitions: kadm.PartitionDetails{
		0: {Topic: "flights", Partition: 0, Leader: 1, LeaderEpoch: 3, Replicas: []int32{1, 2}, ISR: []int32{1}},
		1: {Topic: "flights", Partition: 1, Leader: -1, Replicas: []int32{1, 2}, Err: errors.New("no leader")},
	}}
	listed := func(offset int64) cli.ListedOffsets {
		return cli.ListedOffsets{"flights": {0: {Offset: offset}, 1: {Err: kerr.LeaderNotAvailable}}}
	}
	offsets := cli.TopicOffsets{Start: listed(0), End: listed(100), LocalStart: listed(90), LastTiered: listed(94)}
	topic := describeTopic(detail, offsets)
	topic.Configs = describeConfigs([]kadm.Config{
		{Key: "retention.ms", Value: kadm.StringPtr("-1"), Source: 1},
		{Key: "cleanup.policy", Value: kadm.StringPtr("compact,delete"), Source: 4},
		{Key: "flush.ms", Value: kadm.StringPtr("9"), Source: 5},
		{Key: "secret", Sensitive: true, Source: 1},
	})
	if !topic.compacted() {
		t.Error("compact,delete is not taken for compacted")
	}
	var out bytes.Buffer
	if err := (&topicDescriptions{Topics: []topicDescription{topic}}).WriteText(&out); err != nil {
		t.Fatal(err)
	}
	want := `topic flights, id AQAAAAAAAAAAAAAAAAAAAA: 2 partitions of 2 replicas each

SETTING VALUE SOURCE
cleanup.policy compact,delete broker
retention.ms -1 topic
secret (hidden) topic
(1 setting at the default: --all shows them)

PARTITION LEADER EPOCH REPLICAS ISR START LOCAL START TIERED END END ERROR
0 1 3 1,2 1 0 90 95 100
1 none 0 1,2 - - - - no leader
`
	if got := singleSpaced(out.String()); got != want {
		t.Errorf("printed\n%s\nwant\n%s", got, want)
	}
}

func TestTheSchemaNamesEveryFieldOfTheJSON(t *testing.T) {
	var schema bytes.Buffer
	if err := cli.WriteSchema[topicDescriptions](&schema); err != nil {
		t.Fatal(err)
	}
	encoded, err := json.Marshal(topicDescriptions{Topics: []topicDescription{{
		Configs: []configDescription{{}}, Partitions: []partitionDescription{{Error: "e"}}, Notes: []string{""}}}})
	if err != nil {
		t.Fatal(err)
	}
	var decoded any
	if err := json.Unmarshal(encoded, &decoded); err != nil {
		t.Fatal(err)
	}
	eachField(decoded, func(name string) {
		if !strings.Contains(schema.String(), `"`+name+`": `) {
			t.Errorf("the schema lacks %s:\n%s", name, &schema)
		}
	})
}

func eachField(value any, visit func(name string)) {
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			visit(name)
			eachField(inner, visit)
		}
	case []any:
		for _, inner := range value {
			eachField(inner, visit)
		}
	}
}

func TestCreateNamesEveryNewTopicInItsRetentionNote(t *testing.T) {
	week := int64(7 * 24 * 3_600_000)
	created := createdTopics{Topics: []createdTopic{
		{topicOutcome: topicOutcome{Topic: "a"}, RetentionMs: &week},
		{topicOutcome: topicOutcome{Topic: "old", Status: "exists"}},
		{topicOutcome: topicOutcome{Topic: "b"}, RetentionMs: &week},
	}}
	var out strings.Builder
	if err := created.WriteText(&out); err != nil || !strings.HasSuffix(out.String(), "topic alter a b -c retention.ms=-1\n") {
		t.Errorf("error %v, and the output:\n%s", err, &out)
	}
}
