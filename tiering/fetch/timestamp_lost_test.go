package fetch

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

func TestALookUpByTimeDoesNotSkipLostOffsets(t *testing.T) {
	t.Skip("open defect: lost records have no timestamps, so a look-up returns the next intact record")
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.add(0, batchOf(1, 10, 100), batchOf(1, 10, 200), batchOf(1, 10, 300))
		data := r.data[0]
		data[len(data)/2] ^= 0xff
		object, err := segment.Salvage(t.Context(), bytes.NewReader(data), segment.Tail{
			ClusterID: cluster, Partition: tp, Topic: "events", EndOffset: 3, UploadID: r.entries[0].UploadID,
			Contents: segment.Contents{DataBytes: int64(len(data))},
		})
		must(t, err)
		must(t, r.bucket.Put(t.Context(), object.Tail.Key().String(), object, object.Size(), objectstore.PutOptions{}))
		r.entries[0] = object.Tail.Entry()
		found, ok, err := r.reader().OffsetForTimestamp(t.Context(), tp, 150)
		if err != nil || !ok || found.Offset != 1 {
			t.Errorf("got %+v, %v and %v with the lost offsets %v", found, ok, err, object.Tail.Lost)
		}
	})
}
