//go:build integration

package scale

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var usualBatches = Shape{ValueBytes: 16_000}

type workload struct {
	partitions, consumers, valueBytes int
	packed                            bool
	pace                              float64 // in MB/s, of all consumers together
}

func workloads() (grid []workload) {
	if !*fullGrid {
		return []workload{{64, 64, 4100, false, 200}, {200, 1, 16_000, true, 200}, {200, 20, 16_000, false, 5}}
	}
	for _, partitions := range []int{64, 200} {
		for _, consumers := range []int{1, 20, 64} {
			for _, valueBytes := range []int{4100, 16_000} {
				grid = append(grid, workload{partitions, consumers, valueBytes, false, 200},
					workload{partitions, consumers, valueBytes, true, 200})
			}
			grid = append(grid, workload{partitions, consumers, 16_000, false, 5},
				workload{partitions, consumers, 900_000, false, 20})
		}
	}
	return grid
}

//suite:release
func TestReplayKeepsThePaceAndDownloadsOnce(t *testing.T) {
	for _, w := range workloads() {
		t.Run(fmt.Sprintf("%+v", w), func(t *testing.T) {
			runReplay(t, w.partitions, Shape{ValueBytes: w.valueBytes, Packed: w.packed}, noDiskCache, func(r *replay) {
				timeFor := func(mb float64) time.Duration { return time.Duration(mb / w.pace * float64(time.Second)) }
				rate := r.group(w.consumers, w.pace, timeFor(400), timeFor(600))
				r.Logf("%.1f MB/s", rate)
				if rate < 0.9*w.pace {
					r.Error("the rate is below 90% of the pace")
				}
				r.checkDownloads(1.15)
			})
		})
	}
}

//suite:release
func TestReplayOfAThousandPartitionsSurvivesPauses(t *testing.T) {
	runReplay(t, 1000, usualBatches, noDiskCache, func(r *replay) {
		c := r.consumer(0, 1000, 1)
		for range 4 {
			if rate := c.run(20, 25*time.Second); rate < 18 {
				r.Errorf("%.1f MB/s", rate)
			}
			time.Sleep(time.Minute)
		}
		r.checkDownloads(1.02)
	})
}

//suite:compat
func TestReplayInSmallFetchesFinishesTheChunksThatItHasBegun(t *testing.T) {
	runReplay(t, 200, usualBatches, noDiskCache, func(r *replay) {
		c := r.consumer(0, 200, 1)
		c.partitionBytes = 64 << 10
		c.run(10, 40*time.Second)
		r.checkDownloads(1.02)
	})
}

//suite:compat
func TestReplayMovesStoppedChunksToTheDiskCache(t *testing.T) {
	for _, stop := range []string{"paused partitions", "vanished consumer"} {
		t.Run(stop, func(t *testing.T) {
			runReplay(t, 250, usualBatches, "firn.tier.cache.bytes=1073741824", func(r *replay) {
				first, second := r.consumer(0, 100, 1), r.consumer(100, 250, 1) // the second could use all memory
				first.run(200, 1500*time.Millisecond)
				time.Sleep(10 * time.Minute)
				r.Equal("files written for a scan", r.Metric("firn_tier_cache_fills_total"), 0)
				if stop == "paused partitions" {
					second.client = first.client
				} else {
					first.client.Close()
					first.client = r.Client()
				}
				second.run(200, time.Second)
				if rate := second.run(200, time.Second); rate < 180 || r.Metric("firn_tier_cache_fills_total") == 0 {
					r.Errorf("%.0f MB/s, or nothing has moved to the disk", rate)
				}
				first.run(200, time.Second)
				synctest.Wait()
				r.Equal("bytes downloaded again", r.Store.TakeUsage().Reads(Repeated).Bytes, 0)
			})
		})
	}
}

//suite:release
func TestReplayOfLargeBatchesStaysWithinTheMemory(t *testing.T) {
	for _, consumers := range []int{1, 24} {
		runReplay(t, 24, Shape{ValueBytes: 30_000_000}, noDiskCache, func(r *replay) {
			done := make(chan struct{})
			go func() {
				defer close(done)
				for range 50 {
					time.Sleep(37 * time.Millisecond)
					for _, name := range []string{"firn_tier_fetch_cache_bytes", "firn_tier_fetch_held_bytes"} {
						if bytes := r.Metric(name); bytes > fetchMemory {
							r.Errorf("%s is %.0f", name, bytes)
						}
					}
				}
			}()
			r.Logf("%.0f MB/s", r.group(consumers, 200, 0, 5*time.Second))
			<-done
			r.checkDownloads(1.15)
		})
	}
}

func TestReplayContinuesBesideALivePartition(t *testing.T) {
	runReplay(t, 4, usualBatches, noDiskCache, func(r *replay) {
		r.Create("live", 1)
		r.Write("live", 0, "always there")
		live, _ := r.Image().TopicInfo("live")
		c, partition := r.consumer(0, 4, 1), kmsg.NewFetchRequestTopicPartition()
		partition.PartitionMaxBytes = mib
		c.live = []kmsg.FetchRequestTopic{{TopicID: live.ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		for range 20 {
			began := time.Now()
			c.fetch()
			if time.Since(began) >= 20*time.Millisecond {
				r.Errorf("live records have waited for %v", time.Since(began))
			}
			time.Sleep(100 * time.Millisecond)
		}
		r.checkDownloads(1)
	})
}

func TestReplayOfTheNewestHourOfSevenYearsReadsOneObject(t *testing.T) {
	Run(t, 3, nil, func(c *Cluster) {
		const days = 7 * 365
		c.Seed("t", 3, c.Hourly(days, OldestParts))
		topic, _ := c.Image().Topic("t")
		got := c.Hosts[topic.Partitions[0].Leader-1].Fetch("t", (days*24-1)*OffsetsPerHour, time.Second)
		usage := c.Store.TakeUsage()
		if len(got.RecordBatches) == 0 || usage.Reads(Data).Requests != 1 || usage.Reads(Manifest).Requests != 0 {
			c.Errorf("%d bytes and error %d after the requests %v", len(got.RecordBatches), got.ErrorCode, usage)
		}
	})
}
