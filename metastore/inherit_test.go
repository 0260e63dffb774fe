package metastore

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

func TestAnInheritedDeletionSparesTopicsThatExistOrCanComeBack(t *testing.T) {
	m, db, undoable := deletedMachine(t)
	live, scan := newTopic("live", 1), tierScan(db.Space(state.SpaceTier).Scan)
	mustApply(t, m, command.CreateTopics{Topics: []command.NewTopic{live}})
	mustApply(t, m, command.SetFeatureLevel{Name: command.Feature, Level: feature.Inheritance})
	gone := command.FinalDeletion{ID: id("gone"), Name: "gone", Partitions: 2, Origins: []kafka.UUID{id("old")}}
	mustApply(t, m, command.Inherit{Deletions: []command.FinalDeletion{{ID: undoable.ID}, {ID: live.ID}, gone}})
	got, err := scan.inheritance()
	want := command.Inherit{Predecessors: gone.Origins, Deletions: []command.FinalDeletion{gone}}
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the inheritance is %v, want %v: %v", got, want, err)
	}
	markers, err := scan.deletedTopics()
	if err != nil || markers[0].ID != gone.ID || markers[0].Index != m.image.Index || markers[0].ElapsedMs != 1000 {
		t.Errorf("the waits of %+v have not started again: %v", markers, err)
	}
}

// A quorum recovery keeps the objects of a topic whose deletion it repeats, until it learns that it was final.
func TestAnInheritedDeletionReleasesTheObjectsThatARecoveryHasKept(t *testing.T) {
	m, db, _ := deletedMachine(t)
	topic, scan := newTopic("outdated", 1), tierScan(db.Space(state.SpaceTier).Scan)
	mustApply(t, m, command.SetFeatureLevel{Name: command.Feature, Level: feature.Inheritance})
	mustApply(t, m, command.RestoreTopics{Topics: []command.RestoredTopic{{
		ID: topic.ID, Name: topic.Name, Origins: []kafka.UUID{m.image.ClusterID},
		Partitions: []command.RestoredPartition{{
			Replicas: topic.Partitions[0].Replicas, Directories: topic.Partitions[0].Directories, Tiered: true, Version: 1,
		}},
	}}})
	expect := func(kept bool) {
		t.Helper()
		if markers, err := scan.deletedTopics(); err != nil || markers[0].ID != topic.ID || markers[0].Kept != kept {
			t.Fatalf("the markers are %+v, want the first with Kept=%v: %v", markers, kept, err)
		}
	}
	mustApply(t, m, command.DeleteTopic{ID: topic.ID, Keep: true})
	expect(true)
	mustApply(t, m, command.Inherit{Deletions: []command.FinalDeletion{{ID: topic.ID, Name: topic.Name, Partitions: 1}}})
	expect(false)
}

func TestPredecessorsAreStoredByTheRaiseToLevel11(t *testing.T) {
	m, db, _ := deletedMachine(t)
	scan, topic := tierScan(db.Space(state.SpaceTier).Scan), newTopic("restored", 1)
	expect := func(when, want string) {
		t.Helper()
		all, err := scan.predecessors()
		unused, _ := scan.unusedPredecessors(m.image)
		if got := fmt.Sprint(len(all), len(unused)); err != nil || got != want {
			t.Errorf("%s, the numbers of all and of unused predecessors are %s, want %s: %v", when, got, want, err)
		}
	}
	mustApply(t, m, command.RestoreTopics{Topics: []command.RestoredTopic{{
		ID: topic.ID, Name: topic.Name, Origins: []kafka.UUID{id("old"), m.image.ClusterID},
		Partitions: []command.RestoredPartition{{
			Replicas: topic.Partitions[0].Replicas, Directories: topic.Partitions[0].Directories,
		}},
	}}})
	mustApply(t, m, command.SetFeatureLevel{Name: command.Feature, Level: feature.Inheritance})
	expect("at level 11", "1 0")
	mustApply(t, m, command.DeleteTopic{ID: topic.ID})
	expect("without its topic", "1 1")
	mustApply(t, m, command.ForgetPredecessor{Cluster: id("old")})
	expect("after it is forgotten", "0 0")
}
