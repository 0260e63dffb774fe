package checkpoint

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const roundTrip = 30 * time.Millisecond

func delayed(bucket objectstore.Bucket, trace func(objectstoretest.Call, objectstoretest.Fault)) objectstore.Bucket {
	return objectstoretest.NewFaulty(bucket, trace, objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(roundTrip)})
}

func TestShardsAreWrittenAndReadInParallel(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.createTopic(0x20, "events", 500)
		w.prepare = func(writer *Writer) { writer.options.Bucket = delayed(writer.options.Bucket, nil) }
		w.begin()
		w.pass(8*roundTrip + time.Millisecond)
		began := time.Now()
		read, err := Read(t.Context(), delayed(w.bucket, nil), ours)
		must(t, err)
		if len(read.Root.shards) < topicShards || time.Since(began) > 4*roundTrip {
			t.Errorf("%d shards were read in %v", len(read.Root.shards), time.Since(began))
		}
	})
}

func TestNoRootIsWrittenIfOneShardFails(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.createTopic(0x20, "events", 500)
		last := (&shardRef{id: timedID(kafka.UUID{15: topicShards}, time.Now())}).key(ours)
		w.fail(func(call objectstoretest.Call) bool { return call.Key == last })
		w.begin()
		if slices.ContainsFunc(w.puts, func(key string) bool { return strings.HasSuffix(key, rootSuffix) }) {
			t.Error("a root names a shard that is missing")
		}
		w.pass(w.interval)
		if len(w.read().Damaged) > 0 {
			t.Error(w.read().Damaged)
		}
	})
}

func TestTheShardsOfJournalsAreWrittenAndAcceptedInParallel(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.coordinate(slices.Repeat([]kafka.BrokerID{2}, 50)...)
		other := w.another(2, 1)
		defer other.end()
		w.followed(other)
		other.commitOffsets(1, odd)
		w.prepare = func(writer *Writer) { writer.options.Bucket = delayed(writer.options.Bucket, nil) }
		other.prepare = w.prepare
		w.begin()
		w.pass(w.interval / 2)
		other.begin()
		w.pass(5*roundTrip + time.Millisecond)
		if len(w.writer.tracker.reports()) != 50 {
			t.Errorf("%d journals are reported", len(w.writer.tracker.reports()))
		}
		w.pass(w.interval/2 + 10*roundTrip)
		w.expectCommitted("a=1")
	})
}

func TestTheTailsOfNewerSegmentsAreReadInParallelAndOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objectstore.NewMemory()
		for offset := range int64(80) {
			putSegment(t, bucket, offset, offset+1, 3, 0, 1)
			putSegment(t, bucket, offset, offset+1, 2, 0, 2)
		}
		var requests atomic.Int64
		counted := delayed(bucket, func(objectstoretest.Call, objectstoretest.Fault) { requests.Add(1) })
		began := time.Now()
		forward, err := RollForward(t.Context(), counted, Edge{ClusterID: ours, Partition: rolled})
		must(t, err)
		if got := fmt.Sprint(len(forward.Entries), requests.Load(), int(time.Since(began)/roundTrip)); got != "80 81 11" {
			t.Errorf("segments, requests and round trips: %s", got)
		}
	})
}
