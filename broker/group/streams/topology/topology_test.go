package topology

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

type sent = kmsg.StreamsGroupHeartbeatRequestTopology

// parse reads subtopologies separated by semicolons. A word is a source topic, <name[:count] a repartition source,
// >name a repartition sink, +name[:count] a changelog, and = copartitions the inputs before it.
func parse(text string) *sent {
	topology := &sent{}
	for i, part := range strings.Split(text, ";") {
		s, inputs := records.Subtopology{SubtopologyID: strconv.Itoa(i)}, records.CopartitionGroup{}
		for _, word := range strings.Fields(part) {
			name, number, _ := strings.Cut(word[1:], ":")
			count, _ := strconv.Atoi(number)
			switch info := (kmsg.TopicInfo{Topic: name, NumPartitions: int32(count)}); word[0] {
			case '<':
				inputs.RepartitionSourceTopics = append(inputs.RepartitionSourceTopics, int16(len(s.RepartitionSourceTopics)))
				s.RepartitionSourceTopics = append(s.RepartitionSourceTopics, info)
			case '>':
				s.RepartitionSinkTopics = append(s.RepartitionSinkTopics, name)
			case '+':
				s.StateChangelogTopics = append(s.StateChangelogTopics, info)
			case '=':
				s.CopartitionGroups = append(s.CopartitionGroups, inputs)
			default:
				inputs.SourceTopics = append(inputs.SourceTopics, int16(len(s.SourceTopics)))
				s.SourceTopics = append(s.SourceTopics, word)
			}
		}
		topology.Subtopologies = append(topology.Subtopologies, s)
	}
	return topology
}

func TestLayout(t *testing.T) {
	existing := map[string]int32{"two": 2, "pair": 2, "six": 6}
	for text, want := range map[string]string{
		"two six":                         "0 map[0:6]",
		"two >pair; <pair":                "0 map[0:2 1:2]",
		"two y x; x":                      "1 Source topics are missing: x, y.",
		"a b c d e f g":                   "1 Source topics are missing: a, b, c, d, e and 2 more.",
		"two six =":                       "2 Topics two and six must be copartitioned, but have 2 and 6 partitions.",
		"two <r:3 =":                      "2 Topics two and r must be copartitioned, but have 2 and 3 partitions.",
		"six +c +pair":                    "2 Internal topic pair has 2 partitions, but the topology needs 6.",
		"<r:2147483647; <s:2147483647":    "2 The topology would have 4294967294 tasks, above the limit of 30000.",
		"two six >r; <r +c":               "3 r:6 c:6",
		"<s +c; <r >s; six >r":            "3 s:6 c:6 r:6",
		"six >r; <r:3 +c":                 "3 r:3 c:3",
		"six >r; two <r = +c":             "3 r:2 c:2",
		"two >r; six >s; <r <s =":         "3 r:6 s:6",
		"two >r; six >s; <r:3 <s =":       "3 r:3 s:3",
		"two <s = >r >x; six <r = >s; <x": "3 s:2 r:6 x:2", // a foreign-key join
	} {
		topology, err := New(parse(text))
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		l := topology.Layout(func(name string) int32 { return existing[name] })
		got := fmt.Sprint(l.Status)
		for _, topic := range l.Missing {
			got += fmt.Sprintf(" %s:%d", topic.Topic, topic.NumPartitions)
		}
		if l.Ready() {
			got += fmt.Sprint(" ", l.Tasks)
		} else if l.Missing == nil {
			got += " " + l.Detail
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// With topology.optimization, a table's source topic is also listed as its changelog.
func TestASourceTopicThatIsAChangelogKeepsItsPartitionCount(t *testing.T) {
	existing := map[string]int32{"table": 2, "events": 6}
	topology, err := New(parse("table events +table"))
	if err != nil {
		t.Fatal(err)
	}
	l := topology.Layout(func(name string) int32 { return existing[name] })
	if !l.Ready() || l.Tasks["0"] != 6 || l.Partitions["table"] != 2 {
		t.Errorf("got %+v", l)
	}
}

func TestInvalidTopologiesAreRejected(t *testing.T) {
	modified := func(modify func(*sent, *records.Subtopology)) *sent {
		topology := parse("a =; b")
		modify(topology, &topology.Subtopologies[0])
		return topology
	}
	for words, topology := range map[string]*sent{
		"loop":                 parse("a; <r >s; <s >r"),
		"no subtopology write": parse("a <r"),
		"reads no topic":       parse("+c"),
		"must not have a":      parse("a +c:2"),
		"count of -1":          parse("<r:-1"),
		"subtopologies, above": parse(strings.Repeat("a;", MaxSubtopologies) + "a"),
		"bytes, above":         parse(strings.Repeat(strings.Repeat("a", 200)+" ", MaxBytes/200)),
		"twice":                modified(func(_ *sent, s *records.Subtopology) { s.SubtopologyID = "1" }),
		"longer than":          modified(func(_ *sent, s *records.Subtopology) { s.SubtopologyID = strings.Repeat("1", 256) }),
		"does not read":        modified(func(_ *sent, s *records.Subtopology) { s.CopartitionGroups[0].SourceTopics[0] = 1 }),
		"patterns":             modified(func(_ *sent, s *records.Subtopology) { s.SourceTopicRegex = []string{"a.*"} }),
		"epoch":                modified(func(t *sent, _ *records.Subtopology) { t.Epoch = 1 }),
	} {
		want := kafka.StreamsInvalidTopology
		if words == "patterns" || words == "epoch" {
			want = kafka.InvalidRequest
		}
		if _, err := New(topology); kafka.CodeOf(err) != want || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v", words, err)
		}
	}
}

func TestTheOrderOfSubtopologiesDoesNotMatter(t *testing.T) {
	swapped := parse("a; b")
	swapped.Subtopologies[0], swapped.Subtopologies[1] = swapped.Subtopologies[1], swapped.Subtopologies[0]
	first, _ := New(parse("a; b"))
	same, _ := New(swapped)
	other, _ := New(parse("b; a"))
	if !first.Equal(same) || first.Equal(other) {
		t.Errorf("equal to itself in another order: %v; to another topology: %v", first.Equal(same), first.Equal(other))
	}
}
