package erase

import (
	"context"
	"iter"
	"slices"
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

type softDeleting struct{ objectstore.Bucket }

func (softDeleting) KeptCopies(context.Context) []string { return []string{"soft-deleted objects"} }

func (emptyCluster) ElapsedMs() int64                               { return 0 }
func (emptyCluster) DeletedTopics() ([]command.DeletedTopic, error) { return nil, nil }

func (emptyCluster) GarbageFrom(command.CollectedObject) iter.Seq2[command.Garbage, error] {
	return func(func(command.Garbage, error) bool) {}
}

func TestTheReceiptNamesCopiesThatTheStoreKeeps(t *testing.T) {
	e := sampleErasure()
	e.Partitions = nil
	var err error
	e.Unreached, err = controllerOf(softDeleting{objectstore.NewMemory()}).collect(t.Context(), e)
	if named := newReceipt(e).Unreached; err != nil || !slices.Contains(named, "soft-deleted objects") {
		t.Errorf("the receipt names %q: %v", named, err)
	}
}
