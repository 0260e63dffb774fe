package sticky

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func drawSubtopologies(t *rapid.T) (all []Subtopology) {
	for i := range rapid.IntRange(0, 3).Draw(t, "subtopologies") {
		all = append(all, Subtopology{fmt.Sprint(i), rapid.Int32Range(0, 9).Draw(t, "tasks"), rapid.Bool().Draw(t, "stateful")})
	}
	return all
}

func drawMembers(t *rapid.T, previous map[string]Assignment) (all []Member) {
	task := rapid.Custom(func(t *rapid.T) Task {
		return Task{fmt.Sprint(rapid.IntRange(0, 3).Draw(t, "subtopology")), rapid.Int32Range(-1, 9).Draw(t, "partition")}
	})
	for _, number := range rapid.SliceOfNDistinct(rapid.IntRange(0, 11), 1, 9, rapid.ID).Draw(t, "members") {
		id := fmt.Sprint("m", number)
		all = append(all, Member{
			ID: id, Process: fmt.Sprint(rapid.IntRange(0, 4).Draw(t, "process")), Previous: previous[id],
			Offsets: rapid.MapOfN(task, rapid.Int64Range(0, 3), 0, 4).Draw(t, "offsets"),
		})
	}
	return all
}

func TestAssignmentsAreCompleteBalancedAndSticky(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var got map[string]Assignment
		for range 4 {
			subtopologies, members, standbys := drawSubtopologies(t), drawMembers(t, got), rapid.IntRange(0, 3).Draw(t, "standbys")
			got = Assign(subtopologies, members, standbys)
			checkAssignment(t, subtopologies, members, standbys, got)
			slices.Reverse(members)
			if other := Assign(subtopologies, members, standbys); !reflect.DeepEqual(other, got) {
				t.Fatalf("the order of members matters: %v and %v", got, other)
			}
			for i := range members {
				members[i].Previous = got[members[i].ID]
			}
			if again := Assign(subtopologies, members, standbys); !reflect.DeepEqual(again, got) {
				t.Fatalf("without any change, %v became %v", got, again)
			}
		}
	})
}

func checkAssignment(t *rapid.T, subtopologies []Subtopology, members []Member, standbys int, got map[string]Assignment) {
	actives, hosts, processes := map[Task]int{}, map[Task][]string{}, map[string]bool{}
	load := func(m Member) int { return len(got[m.ID].Active) + len(got[m.ID].Standby) }
	for _, m := range members {
		processes[m.Process] = true
		for _, task := range got[m.ID].Active {
			actives[task]++
		}
		for _, task := range slices.Concat(got[m.ID].Active, got[m.ID].Standby) {
			if slices.Contains(hosts[task], m.Process) {
				t.Fatalf("process %s has %v twice", m.Process, task)
			}
			hosts[task] = append(hosts[task], m.Process)
		}
	}
	total := 0
	for _, s := range subtopologies {
		copies := 1
		if s.Stateful {
			copies = min(1+standbys, len(processes))
		}
		for partition := range s.Tasks {
			total++
			if task := (Task{s.ID, partition}); actives[task] != 1 || len(hosts[task]) != copies {
				t.Fatalf("%v is active %d times and on %v, want %d copies", task, actives[task], hosts[task], copies)
			}
		}
	}
	if len(hosts) != total {
		t.Fatalf("%d tasks are assigned, but there are %d", len(hosts), total)
	}
	each, kept, keepable, above := total/len(members), 0, 0, 0
	for _, m := range members {
		if n := len(got[m.ID].Active); n < each || n > each+1 {
			t.Fatalf("%s has %d of %d active tasks among %d members", m.ID, n, total, len(members))
		}
		had := 0
		for _, task := range m.Previous.Active {
			had += actives[task]
			if slices.Contains(got[m.ID].Active, task) {
				kept++
			}
		}
		keepable += min(had, each)
		if had > each {
			above++
		}
		for _, task := range got[m.ID].Standby {
			for _, other := range members {
				if load(other)+1 < load(m) && (other.Process == m.Process || !slices.Contains(hosts[task], other.Process)) {
					t.Fatalf("standby %v should move from %s to %s: %v", task, m.ID, other.ID, got)
				}
			}
		}
	}
	if want := keepable + min(above, total%len(members)); kept != want {
		t.Fatalf("%d active tasks stayed, but %d could have", kept, want)
	}
}

func TestATaskGoesWhereItsStateIs(t *testing.T) {
	task := Task{"0", 0}
	members := []Member{
		{ID: "a", Process: "a"},
		{ID: "b", Process: "b", Offsets: map[Task]int64{task: 5}},
		{ID: "c", Process: "c", Offsets: map[Task]int64{task: 9}},
		{ID: "d", Process: "d", Previous: Assignment{Standby: []Task{task}}},
		{ID: "e", Process: "e", Previous: Assignment{Active: []Task{task}}},
	}
	for i, best := range members {
		if got := Assign([]Subtopology{{"0", 1, true}}, members[:i+1], 0); len(got[best.ID].Active) != 1 {
			t.Errorf("got %v, want the task on %s", got, best.ID)
		}
	}
}

func TestFewTasksAreSpreadOverProcesses(t *testing.T) {
	members := []Member{{ID: "a1", Process: "a"}, {ID: "a2", Process: "a"}, {ID: "b1", Process: "b"}, {ID: "b2", Process: "b"}}
	if got := Assign([]Subtopology{{"0", 2, false}}, members, 0); len(got["a1"].Active) != 1 || len(got["b1"].Active) != 1 {
		t.Errorf("got %v", got)
	}
}

func BenchmarkAssign(b *testing.B) {
	for _, threads := range []int{100, 1000} {
		b.Run(fmt.Sprintf("%d threads, %d tasks", threads, 30*threads), func(b *testing.B) {
			subtopologies, members := []Subtopology{{"0", int32(30 * threads), true}}, make([]Member, threads)
			for i := range members {
				members[i] = Member{ID: fmt.Sprint(i), Process: fmt.Sprint(i / 4)}
			}
			before := Assign(subtopologies, members[:threads/2], 2)
			for i := range members {
				members[i].Previous = before[members[i].ID]
			}
			for b.Loop() {
				Assign(subtopologies, members, 2)
			}
		})
	}
}
