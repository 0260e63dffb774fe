package erase

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/gc"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// emptyCluster has no topics or pins, and enough checkpoints.
type emptyCluster struct {
	Metadata
	gc.Source
}

func (emptyCluster) Image() *image.Image             { return image.Empty() }
func (emptyCluster) WaitReady(context.Context) error { return nil }
func (emptyCluster) Pins() ([]command.Pin, error)    { return nil, nil }
func (emptyCluster) Checkpoints() ([]command.CheckpointID, error) {
	return make([]command.CheckpointID, checkpointsNeeded), nil
}

func controllerOf(bucket objectstore.Bucket) controllerRole {
	return controllerRole{&Eraser{options: Options{
		Logger: slog.New(slog.DiscardHandler), Metadata: emptyCluster{}, Garbage: emptyCluster{}, Bucket: bucket,
		Rewriter: rewrite.New(rewrite.Options{Bucket: bucket}), Owns: func(context.Context) error { return nil },
		NodeID:  image.Empty().Controller,
		Replays: func(context.Context) (map[kafka.TopicID][]string, bool) { return nil, true },
	}}}
}

func sampleErasure() *image.Erasure {
	return &image.Erasure{
		ID: kafka.UUID{1}, TopicID: kafka.TopicID{2}, Topic: "orders", Principal: "User:dpo", KeyList: "keys",
		OrderedAt: 1_700_000_000_000, FinishedAt: 1_700_000_900_500, Entries: 5, Digest: "d1",
		Origins:    []kafka.UUID{{3}, {4}},
		Partitions: []image.ErasedPartition{{End: 800, Records: 6, Objects: 2}, {End: 9, Records: 1, Objects: 1}},
		Nodes: []image.ErasureNode{
			{ID: 1, Broker: true, Confirmed: image.ErasureConfirming, ConfirmedAt: 1_700_000_900_000},
			{ID: 2, Broker: true, Confirmed: image.ErasureDropping},
		},
		Table: "shop.orders", TableErased: true, TableRows: 8,
	}
}

func TestTheReceiptKeepsItsKeyAndFormat(t *testing.T) {
	const path = "testdata/receipt-v1.golden"
	bucket, got := objectstore.NewVersionedMemory(), ""
	must(t, controllerOf(bucket).finish(t.Context(), sampleErasure()))
	for key, data := range bucket.AllVersions() {
		got += key + "\n" + string(data)
	}
	golden.Check(t, path, got)
}

type archive struct{ objectstore.Bucket }

func (archive) Get(context.Context, string, int64, []byte) (int, error) {
	return 0, objectstore.ErrArchived
}

func TestAnUnreadableOrphanIsDeletedOnlyIfItIsCorruptAndMayMatch(t *testing.T) {
	for name, c := range map[string]struct {
		bucket  objectstore.Bucket
		offsets string
		err     error
		kept    bool
	}{
		"corrupt":         {objectstore.NewMemory(), "0:15", nil, false},
		"other offsets":   {objectstore.NewMemory(), "0:20", nil, true},
		"other partition": {objectstore.NewMemory(), "1:15", nil, true},
		"archived":        {archive{objectstore.NewMemory()}, "0:15", objectstore.ErrArchived, true},
	} {
		e, controller := sampleErasure(), controllerOf(c.bucket)
		key := segment.Key{
			Kind: segment.KindSegment, ClusterID: e.Origins[0], Partition: partitionOf(e, 0), BaseOffset: 10, EndOffset: 20,
			UploadID: kafka.UUID{5},
		}.String()
		must(t, controller.put(t.Context(), key, make([]byte, 1000)))
		err := controller.deleteOrphans(t.Context(), e, func() (*keylist.List, error) {
			list, _, err := keylist.Read(strings.NewReader(c.offsets), keylist.Offsets, nil)
			return list, err
		})
		_, missing := c.bucket.Stat(t.Context(), key)
		if !strings.Contains(fmt.Sprint(err), fmt.Sprint(c.err)) || (missing == nil) != c.kept {
			t.Errorf("%s: the object is kept: %t: %v", name, missing == nil, err)
		}
	}
}
