package sticky

import (
	"cmp"
	"slices"
)

// Name is the assignor's name in settings and descriptions.
const Name = "sticky"

// Task processes one partition of a subtopology's inputs.
type Task struct {
	Subtopology string
	Partition   int32
}

// Compare orders tasks by subtopology and partition.
func Compare(a, b Task) int {
	return cmp.Or(cmp.Compare(a.Subtopology, b.Subtopology), cmp.Compare(a.Partition, b.Partition))
}

// Subtopology describes the tasks of a subtopology.
type Subtopology struct {
	ID       string
	Tasks    int32
	Stateful bool // true if the subtopology has changelog topics; only then do its tasks get standbys
}

// Assignment is the tasks of one member.
type Assignment struct{ Active, Standby []Task }

// Member is a stream thread.
type Member struct {
	ID       string
	Process  string
	Previous Assignment
	Offsets  map[Task]int64 // the changelog offset of each task whose state the member's process has on disk
}

// thread is the assignor's working state for one member.
type thread struct {
	*Member
	process *process
	rank    int // its index in process.threads
	load    int // the number of its active and standby tasks
}

// placement is the assignor's working state for one task: the threads that it is assigned to, and those that held it
// before.
type placement struct {
	Task
	stateful bool
	active   *thread
	standbys []*thread

	wasActive  *thread
	wasStandby []*thread
	reporters  []*thread // the threads that report offsets for the task
}

// holders returns the threads that have local state for the task, in order of preference: its previous standbys, its
// previous active thread, and the threads that report offsets for it.
func (p *placement) holders() []*thread {
	var all []*thread
	if p.wasActive != nil {
		all = append(all, p.wasActive)
	}
	return slices.Concat(p.wasStandby, all, p.reporters)
}

// Assign returns the assignments by member id, omitting members that get no task. The members' active task counts
// differ by at most one. Each stateful task gets the given number of standbys, or fewer if there are too few processes:
// a process holds at most one copy of a task.
func Assign(subtopologies []Subtopology, members []Member, standbys int) map[string]Assignment {
	result := make(map[string]Assignment, len(members))
	if len(members) == 0 {
		return result
	}
	threads, processes := arrange(members)
	tasks := placements(subtopologies, threads)
	assignActive(tasks, threads)
	if standbys = min(standbys, len(processes)-1); standbys > 0 {
		assignStandbys(tasks, processes, standbys)
	}
	for _, p := range tasks {
		a := result[p.active.ID]
		a.Active = append(a.Active, p.Task)
		result[p.active.ID] = a
		for _, t := range p.standbys {
			a := result[t.ID]
			a.Standby = append(a.Standby, p.Task)
			result[t.ID] = a
		}
	}
	return result
}

// arrange groups members by process. The returned threads alternate between processes, so that even a few tasks are
// spread over all processes.
func arrange(members []Member) (threads []*thread, processes []*process) {
	for i := range members {
		threads = append(threads, &thread{Member: &members[i]})
	}
	slices.SortFunc(threads, func(a, b *thread) int {
		return cmp.Or(cmp.Compare(len(b.Previous.Active), len(a.Previous.Active)), cmp.Compare(a.ID, b.ID))
	})
	byID := map[string]*process{}
	for _, t := range threads {
		if byID[t.Process] == nil {
			byID[t.Process] = &process{}
			processes = append(processes, byID[t.Process])
		}
		t.process = byID[t.Process]
		t.rank = len(t.process.threads)
		t.process.threads = append(t.process.threads, t)
	}
	slices.SortStableFunc(threads, func(a, b *thread) int { return cmp.Compare(a.rank, b.rank) })
	return threads, processes
}

// placements lists all tasks with their previous owners. Reported tasks that are not in the topology are ignored.
func placements(subtopologies []Subtopology, threads []*thread) []*placement {
	var all []*placement
	byTask := map[Task]*placement{}
	for _, s := range subtopologies {
		for partition := range s.Tasks {
			p := &placement{Task: Task{s.ID, partition}, stateful: s.Stateful}
			all, byTask[p.Task] = append(all, p), p
		}
	}
	for _, t := range threads {
		for _, task := range t.Previous.Active {
			if p := byTask[task]; p != nil {
				p.wasActive = t
			}
		}
		for _, task := range t.Previous.Standby {
			if p := byTask[task]; p != nil {
				p.wasStandby = append(p.wasStandby, t)
			}
		}
		for task := range t.Offsets {
			if p := byTask[task]; p != nil {
				p.reporters = append(p.reporters, t)
			}
		}
	}
	for _, p := range all {
		highestFirst := func(a, b *thread) int { return cmp.Compare(b.Offsets[p.Task], a.Offsets[p.Task]) }
		slices.SortStableFunc(p.wasStandby, highestFirst)
		slices.SortStableFunc(p.reporters, highestFirst)
	}
	return all
}
