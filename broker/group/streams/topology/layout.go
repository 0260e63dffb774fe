package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/records"
)

// The heartbeat status codes for a topology whose topics are missing or wrongly partitioned.
const (
	MissingSourceTopics    int8 = 1
	IncorrectlyPartitioned int8 = 2
	MissingInternalTopics  int8 = 3
)

// Layout holds the tasks and partition counts derived from a topology and the existing topics, or the reason why the
// topology cannot run.
type Layout struct {
	// Status is 0 if the topology can run. Otherwise Detail says why it cannot.
	Status int8
	Detail string
	// Tasks maps each subtopology id to its number of tasks, and Partitions maps each topic to its partition count. Both
	// are nil unless the topology can run.
	Tasks      map[string]int32
	Partitions map[string]int32
	// Missing lists the internal topics to create, with their partition counts. It is nil unless Status is
	// MissingInternalTopics.
	Missing []kmsg.TopicInfo
}

// Ready reports whether the topology can run.
func (l *Layout) Ready() bool { return l.Status == 0 }

func misfit(format string, args ...any) *Layout {
	return &Layout{Status: IncorrectlyPartitioned, Detail: fmt.Sprintf(format, args...)}
}

// Layout derives the tasks and internal topics. existing returns a topic's partition count, or 0 if it does not exist.
func (t *Topology) Layout(existing func(topic string) int32) *Layout {
	counts := maps.Clone(t.fixed)
	var absent []string
	for _, s := range t.subtopologies {
		for _, name := range s.SourceTopics {
			if counts[name] = existing(name); counts[name] == 0 {
				absent = append(absent, name)
			}
		}
	}
	if len(absent) > 0 {
		return &Layout{Status: MissingSourceTopics, Detail: "Source topics are missing: " + summarize(absent) + "."}
	}
	for _, i := range t.order {
		largest := largestInput(t.subtopologies[i], counts)
		for _, name := range t.subtopologies[i].RepartitionSinkTopics {
			if counts[name] == 0 {
				counts[name] = largest
			}
		}
	}
	for _, s := range t.subtopologies {
		for _, g := range s.CopartitionGroups {
			if problem := t.copartition(s, g, counts); problem != nil {
				return problem
			}
		}
	}
	l := &Layout{Tasks: map[string]int32{}, Partitions: counts}
	total := int64(0)
	for _, s := range t.subtopologies {
		tasks := largestInput(s, counts)
		l.Tasks[s.SubtopologyID], total = tasks, total+int64(tasks)
		for _, topic := range s.StateChangelogTopics {
			if !t.Reads(topic.Topic) { // an optimized table uses its input as its changelog
				counts[topic.Topic] = max(counts[topic.Topic], tasks)
			}
		}
	}
	if total > MaxTasks {
		return misfit("The topology would have %d tasks, above the limit of %d.", total, MaxTasks)
	}
	if problem := t.checkInternal(counts, existing); problem != nil {
		return problem
	}
	return l
}

func largestInput(s records.Subtopology, counts map[string]int32) (largest int32) {
	for _, name := range Inputs(s) {
		largest = max(largest, counts[name])
	}
	return largest
}

// copartition gives the topics of a copartition group the same partition count. Source topics and fixed-count
// repartition topics determine it; without them, the largest count wins. It returns a Layout with an error status if
// the unchangeable counts differ, and otherwise nil.
func (t *Topology) copartition(s records.Subtopology, g records.CopartitionGroup, counts map[string]int32) *Layout {
	var rigid, flexible []string
	for _, i := range g.SourceTopics {
		rigid = append(rigid, s.SourceTopics[i])
	}
	common := int32(0)
	for _, i := range g.RepartitionSourceTopics {
		if name := s.RepartitionSourceTopics[i].Topic; t.fixed[name] > 0 {
			rigid = append(rigid, name)
		} else {
			flexible, common = append(flexible, name), max(common, counts[name])
		}
	}
	for _, name := range rigid {
		if common = counts[rigid[0]]; counts[name] != common {
			return misfit("Topics %s and %s must be copartitioned, but have %d and %d partitions.",
				rigid[0], name, common, counts[name])
		}
	}
	for _, name := range flexible {
		counts[name] = common
	}
	return nil
}

// checkInternal returns nil if all internal topics exist with the partition counts in counts. Otherwise it returns a
// Layout whose status describes the problem.
func (t *Topology) checkInternal(counts map[string]int32, existing func(topic string) int32) *Layout {
	var missing []kmsg.TopicInfo
	names := map[string]bool{}
	for _, s := range t.subtopologies {
		for _, topic := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			topic.NumPartitions = counts[topic.Topic]
			switch has := existing(topic.Topic); {
			case has == topic.NumPartitions || names[topic.Topic]:
			case has == 0:
				missing, names[topic.Topic] = append(missing, topic), true
			default:
				return misfit("Internal topic %s has %d partitions, but the topology needs %d.",
					topic.Topic, has, topic.NumPartitions)
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &Layout{
		Status: MissingInternalTopics, Missing: missing,
		Detail: "Internal topics are missing: " + summarize(slices.Collect(maps.Keys(names))) + ".",
	}
}

// summarize formats the first few names, sorted, for a message.
func summarize(names []string) string {
	const shown = 5
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
