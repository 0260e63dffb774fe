package fetch

import (
	"maps"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
)

// stallingDisk takes a minute for one request for its free space.
type stallingDisk struct {
	vfs.FS
	stall atomic.Bool
}

func (d *stallingDisk) Space(dir string) (vfs.Space, error) {
	if d.stall.Swap(false) {
		time.Sleep(time.Minute)
	}
	return d.FS.Space(dir)
}

// An erasure is done as soon as neither the reader nor the disk cache lists its objects.
func TestObjectsListsAChunkOnItsWayToTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic, r, d := newWideTopic(), newRemote(t), newDisk()
		topic.addPartition(t, []int{900_000, 900_000})
		topic.addPartition(t, []int{7 * mib})
		files := &stallingDisk{FS: d.files}
		d.files = files
		reader, ctx := topic.reader(r, 8*mib, r.cached(d, 64*mib)), connection(t)
		erased := remoteSegment{entry: topic.items[0][0].(command.SegmentEntry), partition: tp}.object()
		listed := func() bool {
			objects := reader.Objects()
			onDisk, err := reader.options.Cache.Files()
			must(t, err)
			maps.Copy(objects, onDisk)
			_, found := objects[erased]
			return found
		}
		paused := topic.poller(t, reader)
		must(t, paused.fetch(ctx, fetchWait, 0))
		time.Sleep(2 * time.Second)
		files.stall.Store(true)
		topic.poller(t, reader).longestWait(connection(t), 1, 0) // sends the paused consumer's chunk to the disk
		must(t, paused.fetch(ctx, fetchWait, 0))
		topic.poller(t, reader).longestWait(connection(t), 1, 0)
		reader.Drop(reader.Objects())
		before := listed()
		time.Sleep(2 * time.Minute)
		if !before && listed() {
			t.Error("an object that was in no cache has appeared on the disk")
		}
	})
}
