//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// slowUploads makes the segment uploads of a node share a link.
func (c *cluster) slowUploads(id int, bytesPerSecond int64) {
	c.members[id].bucket.SetRules(objectstore.Rule{
		When: segmentPuts(), Then: objectstore.Over(objectstore.NewLink(bytesPerSecond)),
	})
}

// The sizes are scaled down: a segment takes 86 seconds, like 1 GiB at 100 Mbit/s, or longer than its reservation.
func TestABacklogIsUploadedOverASlowLinkWithTheDefaultTimers(t *testing.T) {
	const partitions, segments, segmentBytes = 2, 4, 20_000
	timers := []string{"log.retention.check.interval.ms=300000", "remote.log.manager.task.interval.ms=30000"}
	for _, seconds := range []int64{86, 1000} {
		t.Run(fmt.Sprint(seconds), func(t *testing.T) {
			inCluster(t, 1, 0, timers, func(c *cluster) {
				c.voters, c.brokers = []int{4}, []string{address(4)}
				c.begin(4)
				c.slowUploads(4, segmentBytes/seconds)
				c.createTopic("t", partitions, map[string]string{
					"remote.storage.enable": "false", "internal.segment.bytes": fmt.Sprint(segmentBytes),
					"firn.remote.pack": "false",
				})
				client := c.client()
				for partition := range int32(partitions) {
					for _, record := range numbered("t", partition, 0, segments*18+1, 1000) {
						c.produce(client, record)
					}
				}
				client.Close()
				c.configure(4, "t", "remote.storage.enable=true")
				c.sleep(time.Duration(partitions*(segments+1)*seconds) * time.Second) // no time for second attempts
				for i, partition := range c.topicT().Partitions {
					if partition.Tier.End < segments*18 {
						t.Errorf("partition %d is uploaded up to offset %d", i, partition.Tier.End)
					}
				}
			})
		})
	}
}

// Node 1 needs many minutes for an object with the key. Its upload must end when it can no longer be committed.
func TestASlowUploadBringsNoErasedRecordBack(t *testing.T) {
	for name, overtake := range map[string]func(e *erasing){
		"cut off and unregistered": func(e *erasing) {
			e.cut(1)
			e.moveReplicas("t", 0, 2, 3)
			e.sleep(20 * time.Second)
			must(e.t, unregister(e.client(), 1))
		},
		"records deleted": func(e *erasing) { must(e.t, e.deleteBelow(e.endOf("t", 0))) },
	} {
		t.Run(name, func(t *testing.T) {
			whileErasing(t, map[string]string{"firn.remote.pack": "false", "firn.undo.ms": "0"}, func(e *erasing) {
				e.slowUploads(1, 100)
				e.write(200)
				e.sleep(time.Minute) // several reservations
				overtake(e)
				e.order()
				e.awaitStage(image.ErasureDone)
				for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); e.sleep(5 * time.Second) {
					for key, data := range e.bucket.AllVersions() {
						if hasErasedKey(data) {
							t.Fatalf("the erasure is done, but the key is in %s", key)
						}
					}
				}
			}, "firn.tier.upload.deadline.ms=3000", "firn.tier.reservation.ms=10000")
		})
	}
}
