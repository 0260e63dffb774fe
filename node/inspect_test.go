package node

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
)

func TestAnInspectorShowsMetadataAndReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, vfs.NewMem(), pebblevfs.NewMem())
		inspector := Inspect(n.Node)
		var created []string
		inspector.Watch(func(_ *image.Image, delta image.Delta) {
			for _, topic := range delta.TopicsCreated {
				created = append(created, topic.Name)
			}
		})
		n.createTopic("t", 2)
		for _, value := range []string{"first", "second"} {
			if err := n.produce("t", 1, value); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		topic, found := inspector.Image().Topic("t")
		replicas := inspector.Replicas()
		if !found || !slices.Equal(created, []string{"t"}) || len(replicas) != 2 {
			t.Fatalf("created %v; the replicas are %+v", created, replicas)
		}
		r := replicas[1]
		if r.Err != nil || r.ID.ID != topic.ID || r.ID.Partition != 1 || r.End != 2 || r.HighWatermark != 2 ||
			r.EpochAt(1) != r.LeaderEpoch {
			t.Errorf("the replica is %+v", r)
		}
		batches, err := r.Batches(1, r.End)
		if err != nil || bytes.Contains(batches, []byte("first")) || !bytes.Contains(batches, []byte("second")) {
			t.Errorf("from offset 1 the log has %q: %v", batches, err)
		}
	})
}
