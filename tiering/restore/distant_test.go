package restore_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/restore"
)

func TestAPlanTakesTwoRequestsForEachPartitionAndFillsTheScheduler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 10 * objectstore.MaxRequests
		c := newCluster(t)
		topic := c.topic("events", partitions, true)
		for i := range int32(partitions) {
			c.fill(topic, i, 5)
		}
		c.checkpoint()
		var requests, shards atomic.Int64
		count := func(call objectstoretest.Call, _ objectstoretest.Fault) {
			if strings.HasSuffix(call.Key, ".shard") {
				shards.Add(1)
			} else {
				requests.Add(1)
			}
		}
		bucket := objectstoretest.NewFaulty(c.bucket, count,
			objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(roundTrip)})
		began := time.Now()
		_, err := restore.MakePlan(t.Context(), restore.Options{Bucket: bucket, Cluster: old})
		// The checkpoint has up to one shard for each partition, and one each for the topic, the offsets and the groups.
		roundTrips := int64(time.Since(began)/roundTrip) - shards.Load()/objectstore.MaxRequests
		if err != nil || roundTrips > 24 || requests.Load() > 2*partitions+6 || shards.Load() > partitions+3 {
			t.Errorf("%d requests and %d shards in %d round trips: %v", requests.Load(), shards.Load(), roundTrips, err)
		}
	})
}
