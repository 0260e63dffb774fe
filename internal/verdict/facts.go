package verdict

import (
	"maps"
	"time"
)

// Cluster takes the place of a topic name in an observation that concerns all topics.
const Cluster = ""

// Facts are the observations from which Of derives a Verdict. The zero value has none.
type Facts struct {
	problems map[string]map[string]problem // by kind and topic
	losses   map[string]loss               // by topic
}

type problem struct {
	count   int
	longest time.Duration
}

type loss struct {
	offsets    int64
	age        time.Duration
	ageUnknown bool
}

// Add records count occurrences of a kind of Reason in a topic, the oldest of which has lasted for longest. It does
// nothing if count is 0.
func (f *Facts) Add(kind, topic string, count int, longest time.Duration) {
	f.AddAtLeast(kind, topic, f.problems[kind][topic].count+count, longest)
}

// AddAtLeast is like Add, for occurrences that another source may have counted already.
func (f *Facts) AddAtLeast(kind, topic string, count int, longest time.Duration) {
	if count == 0 {
		return
	}
	if f.problems == nil {
		f.problems = map[string]map[string]problem{}
	}
	if f.problems[kind] == nil {
		f.problems[kind] = map[string]problem{}
	}
	known := f.problems[kind][topic]
	f.problems[kind][topic] = problem{max(known.count, count), max(known.longest, longest)}
}

// AddIf records a kind of Reason for the whole cluster if found is true.
func (f *Facts) AddIf(found bool, kind string) {
	if found {
		f.AddAtLeast(kind, Cluster, 1, 0)
	}
}

// AddLoss records offsets of a topic that a restore lacks, and the age of the oldest one, which is negative if it is
// unknown. A loss alone does not change the state, because records may merely await their upload.
func (f *Facts) AddLoss(topic string, offsets int64, age time.Duration) {
	if offsets == 0 && age == 0 {
		return
	}
	if f.losses == nil {
		f.losses = map[string]loss{}
	}
	known := f.losses[topic]
	f.losses[topic] = loss{known.offsets + offsets, max(known.age, age), known.ageUnknown || age < 0}
}

// MergeProblems adds the problems, but not the losses, that another source has found in the same cluster.
func (f *Facts) MergeProblems(other *Facts) {
	for kind, byTopic := range other.problems {
		for topic, one := range byTopic {
			f.AddAtLeast(kind, topic, one.count, one.longest)
		}
	}
}

// Clone returns a copy that can be changed independently.
func (f *Facts) Clone() *Facts {
	clone := &Facts{losses: maps.Clone(f.losses)}
	clone.MergeProblems(f)
	return clone
}

// Count returns the number of occurrences of a kind of Reason in a topic.
func (f *Facts) Count(kind, topic string) int { return f.problems[kind][topic].count }

// Topic returns the facts about one topic, including those about the whole cluster.
func (f *Facts) Topic(name string) *Facts {
	only := &Facts{losses: map[string]loss{name: f.losses[name]}}
	for kind, byTopic := range f.problems {
		for _, topic := range []string{Cluster, name} {
			only.AddAtLeast(kind, topic, byTopic[topic].count, byTopic[topic].longest)
		}
	}
	return only
}
