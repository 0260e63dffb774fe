package fetch

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

func TestALookUpByTimeDoesNotSkipLostOffsets(t *testing.T) {
	// By the lost offset, the results for the timestamps 50, 150, 250 and 350.
	for lost, want := range [][]int64{{0, 0, 2, -1}, {0, 1, 1, -1}, {0, 1, 2, 2}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRemote(t)
			r.add(0, batchOf(1, 10, 100), batchOf(1, 10, 200), batchOf(1, 10, 300))
			data := r.data[0]
			data[(lost+1)*len(data)/3-2] ^= 0xff
			object, err := segment.Salvage(t.Context(), bytes.NewReader(data), segment.Tail{
				ClusterID: cluster, Partition: tp, Topic: "events", EndOffset: 3, UploadID: r.entries[0].UploadID,
				Contents: segment.Contents{DataBytes: int64(len(data))},
			})
			must(t, err)
			must(t, r.bucket.Put(t.Context(), object.Tail.Key().String(), object, object.Size(), objectstore.PutOptions{}))
			r.entries[0] = object.Tail.Entry()
			reader := r.reader()
			for i, offset := range want {
				timestamp := int64(50 + 100*i)
				found, ok, err := reader.OffsetForTimestamp(t.Context(), tp, timestamp)
				if err != nil || ok != (offset >= 0) || ok && found.Offset != offset {
					t.Errorf("timestamp %d: got %+v, %v and %v with the lost offsets %v", timestamp, found, ok, err, object.Tail.Lost)
				}
			}
		})
	}
}
