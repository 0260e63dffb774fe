package streams

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams/sticky"
)

// role distinguishes active, standby and warm-up tasks. It is an index into records.Tasks.
type role int

const (
	active role = iota
	standby
	warmup // members may report warm-up tasks, but the coordinator never assigns any
)

// replica is one copy of a task: active, standby or warm-up.
type replica struct {
	sticky.Task
	role role
}

// tasks is a set of task replicas. For an active task that a member holds, the value is the member epoch in which it
// was assigned. Otherwise the value is 0.
type tasks map[replica]int32

func (t tasks) has(task sticky.Task, as role) bool {
	_, ok := t[replica{task, as}]
	return ok
}

func (t tasks) hasInAnyRole(task sticky.Task) bool {
	return t.has(task, active) || t.has(task, standby)
}

// sameAs reports whether two sets have the same replicas.
func (t tasks) sameAs(other tasks) bool {
	return maps.EqualFunc(t, other, func(int32, int32) bool { return true })
}

// in returns the tasks in a role, sorted.
func (t tasks) in(as role) []sticky.Task {
	var list []sticky.Task
	for r := range t {
		if r.role == as {
			list = append(list, r.Task)
		}
	}
	slices.SortFunc(list, sticky.Compare)
	return list
}

// ids returns the tasks in a role as the protocol lists them. The result is never nil, which would mean "unchanged".
func (t tasks) ids(as role) []kmsg.TaskIDs {
	list := []kmsg.TaskIDs{}
	for _, task := range t.in(as) {
		if len(list) == 0 || list[len(list)-1].SubtopologyID != task.Subtopology {
			list = append(list, kmsg.TaskIDs{SubtopologyID: task.Subtopology})
		}
		last := &list[len(list)-1]
		last.Partitions = append(last.Partitions, task.Partition)
	}
	return list
}

// stored converts the set to its record format. If withEpochs is set, it includes the epoch in which each active task
// was assigned.
func (t tasks) stored(withEpochs bool) (all records.Tasks) {
	for _, as := range []role{active, standby} {
		for _, ids := range t.ids(as) {
			one := records.TaskIDs{Subtopology: ids.SubtopologyID, Partitions: ids.Partitions}
			if withEpochs && as == active {
				for _, partition := range one.Partitions {
					one.Epochs = append(one.Epochs, t[replica{taskOf(one.Subtopology, partition), as}])
				}
			}
			all[as] = append(all[as], one)
		}
	}
	return all
}

func taskOf(subtopology string, partition int32) sticky.Task {
	return sticky.Task{Subtopology: subtopology, Partition: partition}
}

func parseTasks(all records.Tasks) tasks {
	t := tasks{}
	for as, list := range all {
		for _, one := range list {
			for i, partition := range one.Partitions {
				r := replica{taskOf(one.Subtopology, partition), role(as)}
				t[r] = 0
				if i < len(one.Epochs) {
					t[r] = one.Epochs[i]
				}
			}
		}
	}
	return t
}

// ownedOf returns the tasks that a member reports, or nil if it reports no change.
func ownedOf(request *kmsg.StreamsGroupHeartbeatRequest) tasks {
	if request.ActiveTasks == nil {
		return nil
	}
	t := tasks{}
	for as, list := range reportedTasks(request) {
		for _, one := range list {
			for _, partition := range one.Partitions {
				t[replica{taskOf(one.SubtopologyID, partition), role(as)}] = 0
			}
		}
	}
	return t
}

func reportedTasks(request *kmsg.StreamsGroupHeartbeatRequest) [3][]kmsg.TaskIDs {
	return [...][]kmsg.TaskIDs{active: request.ActiveTasks, standby: request.StandbyTasks, warmup: request.WarmupTasks}
}
