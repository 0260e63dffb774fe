//go:build integration

package clients

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/integration/process"
)

// serveStreamsGroups starts a node with the streams groups "live", "stopped" and "waiting". The last lacks its source.
func serveStreamsGroups(t *testing.T) *process.Node {
	node := process.Serve(t, process.Options{Set: []string{
		"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0", "offsets.topic.num.partitions=1",
		"group.streams.session.timeout.ms=3600000", "group.streams.max.session.timeout.ms=3600000",
	}})
	node.CreateTopic("in", 1)
	franz{node}.produceTo(t, written{"in", plain, []record{{Timestamp: someTime, Value: []byte("a")}, {Timestamp: someTime, Value: []byte("b")}}})
	client := node.Client()
	beat := func(request *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
		response, err := request.RequestWith(t.Context(), client.SeedBrokers()[0])
		if err != nil || response.ErrorCode != 0 {
			t.Fatalf("%+v: %v", response, err)
		}
		return response
	}
	for _, group := range []string{"live", "stopped"} {
		offsets := kadm.Offsets{"in": {0: {Topic: "in", At: 1, LeaderEpoch: -1}}}
		if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), group, offsets); err != nil {
			t.Fatal(err)
		}
		process.Eventually(t, "the group has its tasks", func(context.Context) bool {
			return len(beat(apitest.StreamsJoin(group, "m", apitest.Aggregation(group, "in")...)).ActiveTasks) == 2
		})
	}
	beat(apitest.StreamsHeartbeat("stopped", "m", -1, nil, nil))
	beat(apitest.StreamsJoin("waiting", "m", apitest.Aggregation("waiting", "absent")...))
	return node
}

func TestKafkasStreamsGroupsToolWorks(t *testing.T) {
	t.Parallel()
	node, commands := serveStreamsGroups(t), streamsCommands()
	var calls []toolCall
	for _, c := range commands {
		calls = append(calls, c.call(strings.NewReplacer("BROKERS", node.Kafka)))
	}
	for i, result := range runTools(t, calls) {
		t.Run(commands[i].command, func(t *testing.T) { commands[i].expect(t, result) })
	}
	if topics := node.CLI("topic", "list").Output(t); strings.Contains(topics, "stopped-") || !strings.Contains(topics, "live-changelog") {
		t.Errorf("after the deletion of one group's internal topics:\n%s", topics)
	}
}

func TestFirnGroupManagesStreamsGroups(t *testing.T) {
	t.Parallel()
	node := serveStreamsGroups(t)
	for _, step := range []struct {
		line  string
		fails bool
		wants string
	}{
		{"list --type streams", false, `live +streams +streams +Stable .*stopped .* Empty .*waiting .* NotReady`},
		{"describe live", false, `streams, Stable, assignor sticky.*\nm +- +process-m +\S+ +0_0,1_0 +-\n.*\nin +0 +1 +0 +2 +1 +m\n`},
		{"describe live -f json", false, `"active":\s*\[\s*"0_0"`},
		{"describe waiting", false, `NotReady.*\nSource topics are missing: absent\.\n`},
		{"seek live --to start --execute", true, `stop them first`},
		{"seek stopped --to start --execute", false, ``},
		{"describe stopped", false, `streams, Empty.* lag 2\n`},
		{"delete stopped", false, ``},
		{"describe stopped", true, `GROUP_ID_NOT_FOUND`},
	} {
		result := node.CLI(strings.Fields("group " + step.line)...).Run(t)
		if text := result.Stdout + result.Stderr; (result.Status != 0) != step.fails || !regexp.MustCompile(`(?s)`+step.wants).MatchString(text) {
			t.Errorf("firn group %s: status %d:\n%s", step.line, result.Status, text)
		}
	}
}
