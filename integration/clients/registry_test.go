//go:build integration

package clients

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/integration/process"
)

// orderLine is a record for `firn produce -f json` and the serializers' scripts. Python's deserializer rejects keys
// below six bytes.
func orderLine(topic string, cents int) string {
	money := fmt.Sprintf(`{"cents":%d,"currency":"euro"}`, cents)
	return fmt.Sprintf(`{"topic":%q,"key":%s,"value":{"note":"größer","counts":{"a":-2},"total":%[2]s}}`+"\n", topic, money)
}

func ordersIn(t *testing.T, lines string) map[string][]any {
	t.Helper()
	byTopic := map[string][]any{}
	for line := range strings.Lines(lines) {
		var r struct {
			Topic      string
			Key, Value any
		}
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		byTopic[r.Topic] = append(byTopic[r.Topic], r.Key, r.Value)
	}
	return byTopic
}

// A client registers schemas with references and writes a record to each topic. firn writes another with these schemas.
// Then both read all of them.
func TestSerializersExchangeRecordsWithTheCommands(t *testing.T) {
	for name, c := range map[string]struct {
		open   func(*testing.T, *process.Node) peer
		topics string
	}{
		"confluent-kafka-python": {openPython("serializers.py"), "avro-prefix avro-header protobuf-prefix protobuf-header json-prefix json-header"},
		"kafkajs":                {openNode("js/serializers.js"), "avro-prefix protobuf-prefix json-prefix"},
	} {
		t.Run(name, func(t *testing.T) {
			registry := process.FreeAddress(t)
			node := process.Serve(t, process.Options{Set: []string{
				"firn.registry.listener=" + registry, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1",
			}})
			client := func(verb, lines string) string {
				command := c.open(t, node).(program).command(verb, lines)
				command.Args = append(command.Args, "http://"+registry)
				return command.Output(t)
			}
			var lines string
			for topic := range strings.FieldsSeq(c.topics) {
				node.CreateTopic(topic, 1)
				lines += orderLine(topic, 1)
			}
			client("produce", lines)
			for topic := range strings.FieldsSeq(c.topics) {
				lines += produceOrder(t, node, topic)
			}
			decoded := node.CLI(strings.Fields("consume --decode -f json " + c.topics)...).Output(t)
			for reader, got := range map[string]string{"firn": decoded, name: client("consume", lines)} {
				if diff := cmp.Diff(ordersIn(t, lines), ordersIn(t, got)); diff != "" {
					t.Errorf("%s reads (-want +got):\n%s", reader, diff)
				}
			}
			if got, want := strings.Count(decoded, `"guid"`), 4*strings.Count(c.topics, "-header"); got != want {
				t.Errorf("%d keys and values have a GUID, want %d", got, want)
			}
		})
	}
}

func produceOrder(t *testing.T, node *process.Node, topic string) (line string) {
	t.Helper()
	args := []string{"produce", "-f", "json", "--schema", topic + "-value", "--key-schema", topic + "-key"}
	if strings.HasPrefix(topic, "protobuf") {
		args = append(args, "--message", "Order")
	}
	if strings.HasSuffix(topic, "header") {
		args = append(args, "--schema-in-header")
	}
	command := node.CLI(args...)
	command.Stdin = orderLine(topic, 2)
	command.Output(t)
	return command.Stdin
}
