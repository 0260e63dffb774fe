//go:build integration

package scale

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Each disk is far smaller than one segment, and is written five times before retention first runs.
//
//suite:compat
func TestSmallDisksTakeFiveTimesTheirSize(t *testing.T) {
	const diskBytes, recordBytes, pause = 8 << 20, 32 << 10, 100 * time.Millisecond
	for _, partitions := range []int32{1, 4} {
		t.Run(fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			Run(t, 3, nil, func(c *Cluster) {
				c.Create("t", partitions, "retention.ms=-1")
				for _, h := range c.Hosts {
					h.Disks.Files.SetFreeBytes(diskBytes)
				}
				client, random := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner())), rand.NewChaCha8([32]byte{})
				for i := range int32(5 * diskBytes / recordBytes) {
					record := &kgo.Record{Topic: "t", Partition: i % partitions, Value: make([]byte, recordBytes)}
					random.Read(record.Value)
					c.Must(client.ProduceSync(c.Ctx(), record).FirstErr())
					time.Sleep(pause)
				}
				c.Equal("rejected writes", c.Metric("firn_storage_reserve_refusals_total"), 0.0)
				time.Sleep(15 * time.Second)
				for _, h := range c.Hosts {
					if space, _ := h.Disks.Files.Space("."); space.FreeBytes < diskBytes/4 || space.FreeBytes > diskBytes*3/4 {
						t.Errorf("%s has %d of %d bytes free", h.Name, space.FreeBytes, diskBytes)
					}
				}
				if evicted := c.Metric("firn_retention_evicted_bytes_total"); evicted < 3*4*diskBytes {
					t.Errorf("the metric counts %.0f evicted bytes", evicted)
				}
			})
		})
	}
}

// Producers are rejected at the reserve, so active segments must be rolled well before it.
//
//suite:compat
func TestActiveSegmentsLeaveTheReserveFree(t *testing.T) {
	const diskBytes, recordBytes, pause = 8 << 20, 32 << 10, 200 * time.Millisecond
	for nodes, reserveBytes := range map[int]int{1: diskBytes * 13 / 16, 3: diskBytes * 10 / 16} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			Run(t, nodes, []string{fmt.Sprint("firn.log.dirs.reserve.bytes=", reserveBytes)}, func(c *Cluster) {
				c.Create("t", int32(nodes), "retention.ms=-1")
				for _, h := range c.Hosts {
					h.Disks.Files.SetFreeBytes(diskBytes)
				}
				client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
				for i := range 2 * diskBytes / recordBytes {
					record := &kgo.Record{Topic: "t", Partition: int32(i % nodes), Value: make([]byte, recordBytes)}
					c.Must(client.ProduceSync(c.Ctx(), record).FirstErr())
					time.Sleep(pause)
				}
				c.Equal("rejected writes", c.Metric("firn_storage_reserve_refusals_total"), 0.0)
			})
		})
	}
}

//suite:compat
func TestHealthExpectsNoFullDiskFromUploadedSegments(t *testing.T) {
	for _, evicts := range []bool{true, false} {
		Run(t, 1, []string{fmt.Sprint("firn.tier.eviction.enable=", evicts), "firn.tier.roll.ms=60000"}, func(c *Cluster) {
			c.Create("t", 1, "retention.ms=-1")
			c.Disks.Files.SetFreeBytes(64 << 20)
			client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
			for range 20 {
				c.Must(client.ProduceSync(c.Ctx(), &kgo.Record{Topic: "t", Value: make([]byte, 500_000)}).FirstErr())
				time.Sleep(10 * time.Minute)
			}
			_, health := c.HTTP("GET", "/api/v1/health", "")
			c.Equal(fmt.Sprint("disks_filling with eviction ", evicts), strings.Contains(health, "disks_filling"), !evicts)
		})
	}
}

// The untiered topic would use up the free space in four days, but the evictable space only in twelve.
//
//suite:compat
func TestHealthCountsEvictableSegmentsAsRoomForOtherTopics(t *testing.T) {
	Run(t, 1, []string{"firn.tier.roll.ms=60000"}, func(c *Cluster) {
		c.Create("tiered", 1, "retention.ms=-1")
		c.Create("local", 1, "retention.ms=-1", "remote.storage.enable=false")
		c.Disks.Files.SetFreeBytes(64 << 20)
		client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		fills := func(topic string, records, recordBytes int, pause time.Duration) bool {
			for range records {
				c.Must(client.ProduceSync(c.Ctx(), &kgo.Record{Topic: topic, Value: make([]byte, recordBytes)}).FirstErr())
				time.Sleep(pause)
			}
			_, health := c.HTTP("GET", "/api/v1/health", "")
			return strings.Contains(health, "disks_filling")
		}
		fills("tiered", 90, 500_000, time.Second)
		c.Equal("disks_filling at 5 MB a day", fills("local", 24, 35_000, 10*time.Minute), false)
		c.Equal("disks_filling at 29 MB a day", fills("local", 72, 200_000, 10*time.Minute), true)
	})
}
