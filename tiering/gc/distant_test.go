package gc

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

var kindsOfGarbage = []string{"removed segments", "expired leaves", "expired reservations", "deleted topics"}

// collectAll returns how long a round takes for topics of one partition whose objects are all garbage of one kind.
func collectAll(t *testing.T, kind string, topics, objects int, store objectstoretest.Fault) time.Duration {
	node, memory := knows(1), objectstore.NewMemory()
	node.term.Store(1)
	node.garbage = nil
	source := withDeleted{view: node}
	for i := range topics {
		tp := kafka.TopicIDPartition{ID: kafka.TopicID{2, byte(i), byte(i >> 8)}}
		node.image = node.image.WithTopic(&image.Topic{ID: tp.ID, Name: tp.ID.String(), Partitions: []*image.Partition{{
			Tier: &image.TierState{Start: int64(objects), End: int64(objects)},
		}}})
		if kind == "deleted topics" {
			source.topics = append(source.topics, command.DeletedTopic{ID: tp.ID})
		}
		for offset := range int64(objects) {
			key := segment.Key{
				Kind: segment.KindSegment, ClusterID: cluster, Partition: tp, BaseOffset: offset, EndOffset: offset + 1,
				UploadID: kafka.NewUUID(),
			}
			if err := memory.Put(t.Context(), key.String(), strings.NewReader("x"), 1, objectstore.PutOptions{}); err != nil {
				t.Fatal(err)
			}
			piece := command.Garbage{Partition: tp, UploadID: key.UploadID, BaseOffset: offset, EndOffset: offset + 1}
			switch {
			case kind == "removed segments":
				piece.Kind = command.RemovedSegment
			case kind == "expired reservations":
				piece.Kind = command.LapsedUpload
			case kind == "expired leaves" && offset%64 == 0:
				piece.Kind, piece.Whole = command.ExpiredTree, true
				piece.Tree = command.Reference{Level: 1, BaseOffset: offset, EndOffset: offset + 64}
			default:
				continue
			}
			node.garbage = append(node.garbage, piece)
		}
	}
	c := node.collector(1, objectstoretest.NewFaulty(memory, nil, objectstoretest.Rule{When: objectstoretest.Always(), Then: store}))
	c.options.Source = source
	begun := time.Now()
	_, err := c.round(t.Context())
	if left := len(stored(t, memory)); err != nil || left > 0 || node.collected.Load() != int64(len(node.garbage)) {
		t.Errorf("%s: %d objects are left, and %d pieces were collected: %v", kind, left, node.collected.Load(), err)
	}
	return time.Since(begun)
}

func TestCollectionTakesFewRoundTrips(t *testing.T) {
	const roundTrip = 30 * time.Millisecond
	for _, kind := range kindsOfGarbage {
		for topics, objects := range map[int]int{128: 5, 1: 2500} {
			synctest.Test(t, func(t *testing.T) {
				if took := collectAll(t, kind, topics, objects, objectstoretest.Delay(roundTrip)); took > 9*roundTrip {
					t.Errorf("%s of %d topics took %d round trips", kind, topics, took/roundTrip)
				}
			})
		}
	}
}

// Each move of the log start offset inside a sealed object leaves a piece, which covers those before it.
func TestPiecesOfOneSealedObjectAreListedAndDeletedOnce(t *testing.T) {
	node, memory := knows(1), objectstore.NewMemory()
	node.term.Store(1)
	node.garbage = nil
	tree := command.Reference{Level: 1, EndOffset: 100, UploadID: kafka.UUID{9}}
	for _, to := range []int64{10, 40, 20, 30} {
		node.garbage = append(node.garbage, command.Garbage{
			Partition: first, Kind: command.ExpiredTree, UploadID: tree.UploadID, Tree: tree, From: to - 10, To: to,
		})
	}
	for base := int64(0); base < 60; base += 10 {
		err := memory.Put(t.Context(), keyAt(base, 1), strings.NewReader("x"), 1, objectstore.PutOptions{})
		if err != nil {
			t.Fatal(err)
		}
	}
	var requests, deleted atomic.Int64
	c := node.collector(1, objectstoretest.NewFaulty(memory, func(objectstoretest.Call, objectstoretest.Fault) { requests.Add(1) }))
	c.options.ObjectDeleted = func(string) { deleted.Add(1) }
	_, err := c.round(t.Context())
	if left := len(stored(t, memory)); err != nil || left != 2 || node.collected.Load() != 4 {
		t.Errorf("%d objects are left, and %d pieces were collected: %v", left, node.collected.Load(), err)
	}
	if requests.Load() != 3 || deleted.Load() != 4 { // one listing of segments, one of indexes, and the deletion
		t.Errorf("%d requests have deleted %d keys, want 3 and 4", requests.Load(), deleted.Load())
	}
}
