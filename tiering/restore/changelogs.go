package restore

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// commitDelay is the longest expected time between a write to a changelog topic and the commit of the input offset that
// caused it. It is twice the default commit.interval.ms of Kafka Streams.
const commitDelay = time.Minute

// Kafka Streams names its internal topics GROUP-NAME-SUFFIX.
const (
	changelogSuffix   = "-changelog"
	repartitionSuffix = "-repartition"
)

// ChangelogAhead describes a Kafka Streams application whose restored state may already reflect input that it will
// process again, because its group was rewound.
type ChangelogAhead struct {
	Group      string
	Changelogs []string // the changelog topics with records newer than the rewound offsets
	Inputs     []string // the topics that the group reads, without its internal ones
	// Intact is true if all the application's internal topics are restored exactly to their checkpointed high watermarks,
	// and the plan inherits no rewinds from an earlier restore that it repeats.
	Intact bool
}

// Advice returns a message that explains the problem and what the operator can do about it.
func (c *ChangelogAhead) Advice() string {
	reset := "kafka-streams-application-reset"
	if len(c.Inputs) > 0 {
		reset += " --input-topics " + strings.Join(c.Inputs, ",")
	}
	advice := "Its state already includes input that it will process again, so counts and sums become too high. " +
		"Before it starts, "
	if c.Intact {
		advice += "check its output topics: its internal topics have no known loss. If the output has none either, undo " +
			"the rewind with `firn group seek`, to the offsets that the restore reports as committed. Otherwise "
	}
	return advice + "rebuild the state from the retained input: run `" + reset + "` with its application id, and " +
		"delete its state directories."
}

// internalTopics returns the Kafka Streams changelog and repartition topics of each group. A topic is assigned to the
// longest group id that its name starts with, because one application id may be a prefix of another.
func (p *Plan) internalTopics() map[string][]*Topic {
	groups, topics := map[string]bool{}, map[string][]*Topic{}
	for _, group := range p.Groups {
		groups[group.Name] = len(group.Offsets) > 0
	}
	for i := range p.Topics {
		name, internal := strings.CutSuffix(p.Topics[i].Name, changelogSuffix)
		if !internal {
			name, internal = strings.CutSuffix(name, repartitionSuffix)
		}
		for end := strings.LastIndexByte(name, '-'); internal && end > 0; end = strings.LastIndexByte(name, '-') {
			if name = name[:end]; groups[name] {
				topics[name] = append(topics[name], &p.Topics[i])
				break
			}
		}
	}
	return topics
}

// ChangelogsAhead lists the rewound groups whose changelog topics may have records written after the time that the
// group was rewound to. The result is sorted by group name.
func (p *Plan) ChangelogsAhead() (ahead []ChangelogAhead) {
	internal, since := p.internalTopics(), p.rewoundSince()
	for _, group := range p.Groups {
		at, rewound := since[group.Name]
		if !rewound {
			continue
		}
		one, inputs := ChangelogAhead{Group: group.Name, Intact: len(p.earlierRewinds) == 0}, map[string]bool{}
		for _, offset := range group.Offsets {
			inputs[offset.Topic] = true
		}
		for _, topic := range internal[group.Name] {
			delete(inputs, topic.Name)
			if strings.HasSuffix(topic.Name, changelogSuffix) && topic.appendedSince(at) {
				one.Changelogs = append(one.Changelogs, topic.Name)
			}
			for i := range topic.Partitions {
				report := topic.Partitions[i].LastReport()
				one.Intact = one.Intact && report.Known && report.Offset == topic.Partitions[i].End
			}
		}
		one.Inputs = slices.Sorted(maps.Keys(inputs))
		if len(one.Changelogs) > 0 {
			ahead = append(ahead, one)
		}
	}
	slices.SortFunc(ahead, func(a, b ChangelogAhead) int { return strings.Compare(a.Group, b.Group) })
	return ahead
}

// rewoundSince returns, for each rewound group, the time in Unix milliseconds from which it may repeat its work. The
// time is 0 if any of the group's offsets is rewound to the log start offset.
func (p *Plan) rewoundSince() map[string]int64 {
	since, topics := map[string]int64{}, (&planner{plan: p}).topicsByName()
	for _, rewind := range slices.Concat(p.Rewinds, p.earlierRewinds) {
		if _, found := since[rewind.Group]; !found {
			since[rewind.Group] = p.RewoundAt - commitDelay.Milliseconds()
		}
		topic := topics[rewind.Topic]
		if rewind.Restored == 0 || topic != nil && int(rewind.Partition) < len(topic.Partitions) &&
			rewind.Restored <= topic.Partitions[rewind.Partition].VisibleStart() {
			since[rewind.Group] = 0
		}
	}
	return since
}

// appendedSince reports whether restored records may have been appended at or after a time. It uses append times,
// because changelog records carry the timestamps of their input records.
func (t *Topic) appendedSince(ms int64) bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool {
		if len(p.Items) == 0 || p.End <= p.VisibleStart() {
			return false
		}
		last := p.Items[len(p.Items)-1].Summary().LastAppendedAt
		return last <= 0 || last >= ms
	})
}

// PreviewChangelogsAhead returns the ChangelogsAhead that the plan would have if its groups were rewound to the time up
// to which every partition is complete. It does not change the plan, and reads the bucket only if a group has internal
// topics.
func (p *Plan) PreviewChangelogsAhead(ctx context.Context, bucket objectstore.Bucket) ([]ChangelogAhead, error) {
	if len(p.internalTopics()) == 0 {
		return nil, nil
	}
	rewound := *p
	rewound.Topics, rewound.Groups = slices.Clone(p.Topics), nil
	for i := range rewound.Topics {
		rewound.Topics[i].Partitions = slices.Clone(p.Topics[i].Partitions)
	}
	for _, group := range p.Groups {
		rewound.Groups = append(rewound.Groups, checkpoint.Group{Name: group.Name, Offsets: slices.Clone(group.Offsets)})
	}
	if err := (&planner{bucket: bucket, cluster: p.Cluster, plan: &rewound}).rewindGroups(ctx, time.Time{}); err != nil {
		return nil, err
	}
	return rewound.ChangelogsAhead(), nil
}
