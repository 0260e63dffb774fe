package throttle

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// The names of Kafka's broker and topic settings for replication throttles.
const (
	LeaderRate   = "leader.replication.throttled.rate"
	FollowerRate = "follower.replication.throttled.rate"

	Leaders   = "leader.replication.throttled.replicas"
	Followers = "follower.replication.throttled.replicas"
)

// Controller is the Note.Owner of reassignments that the controller starts because of the firn.rebalance setting.
const Controller = "firn.rebalance"

// Note records the owner of a reassignment, its partitions, and the throttle settings applied for it. The zero value
// means no note.
type Note struct {
	Owner string `json:"owner"`
	Rate  int64  `json:"rate"` // in bytes per second; 0 means no throttle
	// Before holds the cluster-wide rate settings that Rate has replaced, by name, so that they can be restored.
	Before map[string]string `json:"before,omitempty"`
	Topics map[string]Topic  `json:"topics"`
}

// Topic is a note's entry for one topic.
type Topic struct {
	Partitions []int32             `json:"partitions"`
	Listed     map[string][]string `json:"listed,omitempty"` // entries added to the Leaders and Followers settings
}

// Read parses the Note in the cluster-wide broker settings. It returns the zero Note if the setting is absent or
// invalid, so an invalid note is simply overwritten.
func Read(cluster map[string]string) Note {
	var note Note
	if json.Unmarshal([]byte(cluster[settings.ReassignNote]), &note) != nil {
		return Note{}
	}
	return note
}

// Has reports whether the note includes a partition.
func (n Note) Has(tp kafka.TopicPartition) bool {
	return slices.Contains(n.Topics[tp.Topic].Partitions, tp.Partition)
}

// Partitions returns the note's partitions, sorted.
func (n Note) Partitions() (all []kafka.TopicPartition) {
	for _, name := range slices.Sorted(maps.Keys(n.Topics)) {
		for _, partition := range n.Topics[name].Partitions {
			all = append(all, kafka.TopicPartition{Topic: name, Partition: partition})
		}
	}
	return all
}

// Edit is a set of changes, applied together, to the settings of one topic or to the cluster-wide broker settings.
type Edit struct {
	Topic  string             // empty for the cluster-wide broker settings
	Values map[string]*string // new values by setting name; a nil value deletes the setting
}

// Settings holds the current dynamic configs.
type Settings struct {
	Cluster map[string]string // the cluster-wide broker configs
	// Topics holds the configs by topic. It must include every existing topic that the Note or a move names.
	Topics map[string]map[string]string
}

// Spec describes the desired throttle. A Spec without moves removes the throttle.
type Spec struct {
	Owner string
	Rate  int64
	Moves []balance.Move
}

// Edits returns the edits that replace the throttle in the current Note, whoever owns it, with spec. Apply them in
// order: wherever they are interrupted, the stored note then still covers every applied setting.
func Edits(now Settings, spec Spec) []Edit {
	old := Read(now.Cluster)
	next := Note{Owner: spec.Owner, Rate: spec.Rate, Topics: throttledBy(now, old, spec)}
	var edits []Edit
	cluster := maps.Clone(now.Cluster)
	if len(spec.Moves) > 0 {
		both := next
		both.Topics = united(old.Topics, next.Topics)
		cluster = noted(cluster, both)
		edits = appendEdit(edits, "", now.Cluster, cluster)
	}
	for _, name := range slices.Sorted(maps.Keys(united(old.Topics, next.Topics))) {
		if set, exists := now.Topics[name]; exists {
			edits = appendEdit(edits, name, set, relisted(set, old.Topics[name], next.Topics[name]))
		}
	}
	if len(spec.Moves) == 0 {
		next = Note{}
	}
	return appendEdit(edits, "", cluster, noted(cluster, next))
}

// throttledBy returns the Note.Topics for a spec. It throttles a move's current replicas as leaders, since any of them
// may lead, and its added replicas as followers. It omits entries that an operator or another tool has already listed,
// so that they are not removed later.
func throttledBy(now Settings, old Note, spec Spec) map[string]Topic {
	topics, lists := map[string]Topic{}, map[string]map[string][]string{}
	for _, move := range spec.Moves {
		name := move.Partition.Topic
		topic := topics[name]
		topic.Partitions = append(topic.Partitions, move.Partition.Partition)
		if topic.Listed == nil {
			topic.Listed = map[string][]string{}
			lists[name] = map[string][]string{
				Leaders: settings.ParseList(now.Topics[name][Leaders]), Followers: settings.ParseList(now.Topics[name][Followers]),
			}
		}
		if added := move.Added(); spec.Rate > 0 && len(added) > 0 {
			for setting, brokers := range map[string][]kafka.BrokerID{Leaders: move.From, Followers: added} {
				listed := lists[name][setting]
				for _, id := range brokers {
					entry := fmt.Sprintf("%d:%d", move.Partition.Partition, id)
					foreign := slices.Contains(listed, entry) && !slices.Contains(old.Topics[name].Listed[setting], entry)
					if !foreign && !slices.Contains(listed, "*") {
						topic.Listed[setting] = append(topic.Listed[setting], entry)
					}
				}
			}
		}
		topics[name] = topic
	}
	return united(topics) // sorted, so that the same spec gives the same note
}

func united(all ...map[string]Topic) map[string]Topic {
	union := map[string]Topic{}
	for _, topics := range all {
		for name, topic := range topics {
			sum := union[name]
			sum.Partitions = slices.Compact(slices.Sorted(slices.Values(slices.Concat(sum.Partitions, topic.Partitions))))
			for setting, entries := range topic.Listed {
				if sum.Listed == nil {
					sum.Listed = map[string][]string{}
				}
				sum.Listed[setting] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(sum.Listed[setting], entries))))
			}
			union[name] = sum
		}
	}
	return union
}

// relisted returns a topic's settings with the old note's throttled replicas replaced by those of the next note.
func relisted(set map[string]string, old, next Topic) map[string]string {
	after := map[string]string{}
	maps.Copy(after, set)
	for _, setting := range []string{Leaders, Followers} {
		before, wanted := settings.ParseList(set[setting]), next.Listed[setting]
		listed := slices.DeleteFunc(slices.Clone(before), func(entry string) bool {
			return slices.Contains(old.Listed[setting], entry) && !slices.Contains(wanted, entry)
		})
		for _, entry := range wanted {
			if !slices.Contains(listed, entry) {
				listed = append(listed, entry)
			}
		}
		switch {
		case slices.Equal(listed, before):
		case len(listed) == 0:
			delete(after, setting)
		default:
			after[setting] = strings.Join(listed, ",")
		}
	}
	return after
}

// noted returns a copy of the cluster-wide settings with next as the note, and with its rate applied. If an operator
// has changed a rate since the old note set it, that rate is kept until a note with a different, nonzero rate replaces
// it.
func noted(cluster map[string]string, next Note) map[string]string {
	old, after := Read(cluster), map[string]string{}
	maps.Copy(after, cluster)
	next.Before = old.Before
	if next.Rate != old.Rate {
		next.Before = map[string]string{}
		for _, setting := range []string{LeaderRate, FollowerRate} {
			if old.Rate > 0 && after[setting] == strconv.FormatInt(old.Rate, 10) {
				delete(after, setting)
				if before, was := old.Before[setting]; was {
					after[setting] = before
				}
			}
			if next.Rate > 0 {
				if before, is := after[setting]; is {
					next.Before[setting] = before
				}
				after[setting] = strconv.FormatInt(next.Rate, 10)
			}
		}
	}
	delete(after, settings.ReassignNote)
	if next.Owner != "" {
		text, _ := json.Marshal(next) // cannot fail for strings and numbers
		after[settings.ReassignNote] = string(text)
	}
	return after
}

// appendEdit appends the edit that turns before into after, if they differ.
func appendEdit(edits []Edit, topic string, before, after map[string]string) []Edit {
	values := map[string]*string{}
	for name := range before {
		if _, stays := after[name]; !stays {
			values[name] = nil
		}
	}
	for name, value := range after {
		if old, was := before[name]; !was || old != value {
			values[name] = &value
		}
	}
	if len(values) == 0 {
		return edits
	}
	return append(edits, Edit{Topic: topic, Values: values})
}
