package streams

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
)

// Under lost responses, failed appends, timeouts and new coordinators, no task runs twice, the records describe the
// group exactly, and the group becomes stable once the faults end.
//
// Streams groups and leader change: members keep their tasks. No task is active on two members, or on two threads of
// one instance in any role.
func TestNoTaskRunsTwice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, 4)
		w.settings.Standbys, w.settings.Assignment = 1, time.Duration(rapid.IntRange(0, 1).Draw(t, "interval"))*time.Second
		threads := []*thread{{id: "a1"}, {id: "a2"}, {id: "b1"}, {id: "c1"}, {id: "a3", instance: new("i")}, {id: "b2", instance: new("i")}}
		exchange := func(th *thread, modify ...func(*request)) {
			switch response, err := w.send(th, modify...); kafka.CodeOf(err) {
			case kafka.None:
				th.receive(response)
			case kafka.UnknownMemberID, kafka.FencedMemberEpoch, kafka.FencedInstanceID:
				th.reset()
			case kafka.CoordinatorNotAvailable, kafka.UnreleasedInstanceID:
			default:
				t.Fatalf("%s: %v", th.id, err)
			}
		}
		for range 80 {
			th := rapid.SampledFrom(threads).Draw(t, "thread")
			w.failAppends = rapid.IntRange(0, 9).Draw(t, "append") == 7
			switch rapid.IntRange(0, 15).Draw(t, "event") {
			case 8, 9:
				w.send(th)
			case 10:
				th.reset()
				if th.instance != nil {
					exchange(th, inEpoch(-2))
				} else {
					exchange(th, inEpoch(-1))
				}
			case 11:
				w.sleep(time.Duration(rapid.IntRange(1, 40).Draw(t, "seconds")) * time.Second)
			case 12:
				w.group = w.load()
			case 13:
				w.settings.Standbys = rapid.IntRange(0, 2).Draw(t, "standbys")
			case 14:
				w.topics = &partitionCounts{"in": rapid.Int32Range(4, 5).Draw(t, "in"), "log": 4}
			default:
				exchange(th)
			}
			countRunning(w, threads)
			if live, loaded := snapshot(w.group), snapshot(w.load()); live != loaded {
				t.Fatalf("the group is\n%sbut loads as\n%s", live, loaded)
			}
		}
		w.failAppends, w.topics = false, &partitionCounts{"in": 4, "log": 4}
		for range 8 {
			w.sleep(time.Second)
			for _, th := range threads {
				exchange(th)
			}
		}
		w.expectState("Stable")
		if actives, copies := countRunning(w, threads); actives != 4 || copies != 4*(1+w.settings.Standbys) {
			t.Fatalf("%d active tasks and %d copies run: %s", actives, copies, snapshot(w.group))
		}
	})
}

// countRunning counts what the clients run, and fails if anything runs twice. Removed members are fenced and do not count.
func countRunning(w *world, threads []*thread) (actives, copies int) {
	inGroup, inProcess := map[string]bool{}, map[string]bool{}
	claim := func(taken map[string]bool, name string) {
		if taken[name] {
			w.t.Fatalf("task %s runs twice: %s", name, snapshot(w.group))
		}
		taken[name] = true
	}
	for _, th := range threads {
		if w.group.members[th.id] == nil {
			continue
		}
		for _, name := range tagged.TaskNames(th.active) {
			claim(inGroup, name)
		}
		for _, name := range tagged.TaskNames(slices.Concat(th.active, th.standby)) {
			claim(inProcess, name+" in process "+th.id[:1])
		}
	}
	return len(inGroup), len(inProcess)
}
