package topology

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// MaxBytes limits an encoded topology to half of the default maximum size of a record batch.
	MaxBytes = 512 << 10
	// MaxTasks limits the tasks of a topology, to bound the size of the record batch that stores an assignment.
	MaxTasks = 30_000
	// MaxSubtopologies limits the subtopologies of a topology, because findOrder takes time quadratic in their number.
	MaxSubtopologies = 2_000
	// MaxIDBytes bounds the id of a subtopology, which is part of every task id. Kafka Streams uses numbers.
	MaxIDBytes = 255
)

// Topology is a valid topology. It is immutable.
type Topology struct {
	encoded       []byte
	subtopologies []records.Subtopology // ordered by the length of the id, then by id
	readers       map[string][]int      // for each input topic, the subtopologies that read it
	// The partition counts that the application has set explicitly, by repartition topic.
	fixed  map[string]int32
	order  []int // subtopology indexes, in the order in which partition counts are derived
	topics []string
}

func invalid(format string, args ...any) error {
	return fmt.Errorf(format+": %w", append(args, kafka.StreamsInvalidTopology)...)
}

// New validates the topology of a heartbeat. The result shares no memory with it.
func New(sent *kmsg.StreamsGroupHeartbeatRequestTopology) (*Topology, error) {
	usesRegex := func(s records.Subtopology) bool { return len(s.SourceTopicRegex) > 0 }
	switch {
	case slices.ContainsFunc(sent.Subtopologies, usesRegex):
		return nil, fmt.Errorf("streams groups do not support patterns as source topics: list the topics, or set "+
			"group.protocol=classic: %w", kafka.InvalidRequest)
	case sent.Epoch != 0:
		return nil, fmt.Errorf("the topology epoch must be 0, not %d: to change a topology, stop all members first: %w",
			sent.Epoch, kafka.InvalidRequest)
	case len(sent.Subtopologies) > MaxSubtopologies:
		return nil, invalid("the topology has %d subtopologies, above the limit of %d: split the application",
			len(sent.Subtopologies), MaxSubtopologies)
	}
	value := records.StreamsTopologyValue{Subtopologies: slices.Clone(sent.Subtopologies)}
	// Compare lengths first, so that the usual decimal ids sort numerically.
	slices.SortFunc(value.Subtopologies, func(a, b records.Subtopology) int {
		return cmp.Or(cmp.Compare(len(a.SubtopologyID), len(b.SubtopologyID)), cmp.Compare(a.SubtopologyID, b.SubtopologyID))
	})
	encoded := value.Append(nil)
	if len(encoded) > MaxBytes {
		return nil, invalid("the topology takes %d bytes, above the limit of %d: split the application",
			len(encoded), MaxBytes)
	}
	return Parse(encoded)
}

// Parse decodes and validates the output of Encoded. The topology retains encoded.
func Parse(encoded []byte) (*Topology, error) {
	var value records.StreamsTopologyValue
	if err := value.Parse(encoded); err != nil {
		return nil, err
	}
	t := &Topology{
		encoded: encoded, subtopologies: value.Subtopologies, topics: TopicsOf(value.Subtopologies),
		readers: map[string][]int{}, fixed: map[string]int32{},
	}
	for i, s := range t.subtopologies {
		if i > 0 && s.SubtopologyID == t.subtopologies[i-1].SubtopologyID {
			return nil, invalid("subtopology %.100q appears twice", s.SubtopologyID)
		}
		if err := check(s); err != nil {
			return nil, err
		}
		for _, name := range Inputs(s) {
			t.readers[name] = append(t.readers[name], i)
		}
		for _, topic := range s.RepartitionSourceTopics {
			if topic.NumPartitions > 0 {
				t.fixed[topic.Topic] = topic.NumPartitions
			}
		}
	}
	return t, t.findOrder()
}

func check(s records.Subtopology) error {
	if len(s.SubtopologyID) > MaxIDBytes {
		return invalid("the id of subtopology %.100q is longer than %d bytes", s.SubtopologyID, MaxIDBytes)
	}
	if len(s.SourceTopics)+len(s.RepartitionSourceTopics) == 0 {
		return invalid("subtopology %.100q reads no topic", s.SubtopologyID)
	}
	for _, topic := range s.StateChangelogTopics {
		if topic.NumPartitions != 0 {
			return invalid("changelog topic %q must not have a partition count, but has %d", topic.Topic, topic.NumPartitions)
		}
	}
	for _, topic := range s.RepartitionSourceTopics {
		if topic.NumPartitions < 0 {
			return invalid("repartition topic %q has a partition count of %d", topic.Topic, topic.NumPartitions)
		}
	}
	outside := func(indexes []int16, length int) bool {
		return slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= length })
	}
	for _, g := range s.CopartitionGroups {
		if outside(g.SourceTopics, len(s.SourceTopics)) || outside(g.SourceTopicRegex, len(s.SourceTopicRegex)) ||
			outside(g.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
			return invalid("a copartition group of subtopology %.100q refers to a topic that it does not read",
				s.SubtopologyID)
		}
	}
	return nil
}

// findOrder fills t.order, placing a subtopology once the partition count of at least one of its inputs is known. A
// cycle is valid if a source topic feeds it, as in a foreign-key join. It visits the subtopologies in the same order as
// Kafka Streams, so that the counts match the topics that an application has created under the classic protocol.
func (t *Topology) findOrder() error {
	ready, done := make([]bool, len(t.subtopologies)), make([]bool, len(t.subtopologies))
	known := map[string]bool{}
	learn := func(topics []string) {
		for _, name := range topics {
			if !known[name] {
				known[name] = true
				for _, reader := range t.readers[name] {
					ready[reader] = true
				}
			}
		}
	}
	learn(slices.Collect(maps.Keys(t.fixed)))
	for _, s := range t.subtopologies {
		learn(s.SourceTopics)
	}
	for before := -1; before < len(t.order); {
		before = len(t.order)
		for i := range t.subtopologies {
			if ready[i] && !done[i] {
				done[i], t.order = true, append(t.order, i)
				learn(t.subtopologies[i].RepartitionSinkTopics)
			}
		}
	}
	for _, name := range t.topics {
		if t.Reads(name) && !known[name] {
			return invalid("the partition count of repartition topic %q cannot be derived: no subtopology writes it, or it "+
				"is part of a loop without a source topic", name)
		}
	}
	return nil
}

// Inputs returns the source and repartition topics that a subtopology reads.
func Inputs(s records.Subtopology) []string {
	names := slices.Clone(s.SourceTopics)
	for _, topic := range s.RepartitionSourceTopics {
		names = append(names, topic.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// TopicsOf returns the sorted names of the source, repartition and changelog topics of the given subtopologies.
func TopicsOf(subtopologies []records.Subtopology) []string {
	var names []string
	for _, s := range subtopologies {
		names = append(append(names, Inputs(s)...), s.RepartitionSinkTopics...)
		for _, topic := range s.StateChangelogTopics {
			names = append(names, topic.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Encoded returns the value of the topology's record.
func (t *Topology) Encoded() []byte { return t.encoded }

// Equal reports whether two topologies differ at most in the order of their subtopologies.
func (t *Topology) Equal(other *Topology) bool { return bytes.Equal(t.encoded, other.encoded) }

// Subtopologies returns the subtopologies, ordered by the length of their ids and then by id, so that decimal ids sort
// numerically.
func (t *Topology) Subtopologies() []records.Subtopology { return t.subtopologies }

// Topics returns the names of all source and internal topics, sorted.
func (t *Topology) Topics() []string { return t.topics }

// Reads reports whether a topic is the input of a subtopology.
func (t *Topology) Reads(topic string) bool { return len(t.readers[topic]) > 0 }

// AnyReader reports whether a condition holds for the id of any subtopology that reads a topic.
func (t *Topology) AnyReader(topic string, holds func(subtopology string) bool) bool {
	return slices.ContainsFunc(t.readers[topic], func(i int) bool { return holds(t.subtopologies[i].SubtopologyID) })
}
