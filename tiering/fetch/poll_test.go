package fetch

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// A fetch holds its local records back for as long as a remote read has room in the response.
func TestReadGivesUpItsRoomBeforeItWaitsForAManifestPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic, r := newWideTopic(), newRemote(t)
		topic.addPartition(t, slices.Repeat([]int{600_000}, 3))
		reader, ctx := topic.reader(r, 128*mib), connection(t)
		must(t, topic.poller(t, reader).fetch(ctx, fetchWait, 0))

		key := segment.Key{ClusterID: cluster, Partition: tp, UploadID: kafka.UUID{3}}
		data, leaf := manifest.Seal(key, "events", 0, topic.items[0])
		must(t, topic.bucket.Put(ctx, segment.KeyOfItem(cluster, tp, leaf).String(), bytes.NewReader(data),
			int64(len(data)), objectstore.PutOptions{}))
		topic.items[0], r.delay = []command.Item{leaf}, 2*time.Second
		reader.options.Manifests.Forget(tp)

		polls := []storage.RemotePoll{{Partition: tp, Offset: 1, MaxBytes: mib}}
		defer reader.Poll(ctx, polls)()
		var claimed atomic.Bool
		done := startRead(ctx, reader, storage.RemoteReadRequest{
			Offset: 1, MaxBytes: mib, AtLeastOne: true, UpTo: topic.end(0), Consumer: ctx,
			Claim: func(int) bool { claimed.Store(true); return true },
		})
		time.Sleep(fetchWait)
		if polls[0].ReadyBytes > 0 && !claimed.Load() {
			t.Errorf("the read keeps %d bytes of room while it waits for the store", polls[0].ReadyBytes)
		}
		got := <-done
		must(t, got.err)
		got.result.Release()
	})
}
