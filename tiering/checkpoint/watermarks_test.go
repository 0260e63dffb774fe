package checkpoint

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// soon is enough for a report and the checkpoint after it.
const soon = time.Minute + 2*sampleInterval

func (f *fleet) watermarkShard() ShardName {
	shards := f.read().Root.Shards()
	return shards[slices.IndexFunc(shards, func(s ShardName) bool { return s.Contents == "watermarks" })]
}

func TestAWatermarkReachesTheCheckpointWithoutOtherShards(t *testing.T) {
	for _, leader := range []kafka.BrokerID{1, 2} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.lead(leader)
			f.pass(soon)
			f.expectOffset(0)
			f.nodes[1].puts = nil
			f.setLog(events, 70, 70)
			f.pass(soon)
			if got := f.expectOffset(70); got.Margin != MinMargin || len(f.nodes[1].puts) != 2 {
				t.Errorf("a margin of %d, and the controller has written %v", got.Margin, f.nodes[1].puts)
			}
		})
	}
}

func TestAnIdleClusterWritesNoCheckpoints(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.produce(50_000, time.Minute, nil)
		f.pass(soon)
		if written := f.checkpointsOf(func() { f.pass(3 * time.Hour) }); written > 0 {
			t.Errorf("%d checkpoints were written", written)
		}
	})
}

func TestAnIdlePartitionIsConfirmedOnlyWhileItsLeaderReports(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		age := func() time.Duration {
			f.change(image.Delta{}, func(img *image.Image) *image.Image {
				return img.With(func(next *image.Image) { next.NextProducerID++ })
			})
			must(t, f.nodes[1].writer.Flush(t.Context()))
			return time.Since(time.UnixMilli(f.expectOffset(5).ReportedAt))
		}
		f.setLog(events, 5, 5)
		f.pass(time.Hour)
		if got := age(); got > soon {
			t.Errorf("the report of a connected leader is %s old", got)
		}
		f.cut(2)
		f.setLog(events, 9, 9)
		f.pass(time.Hour)
		if got := age(); got < time.Hour {
			t.Errorf("the report of a leader that was cut off an hour ago is %s old", got)
		}
	})
}

func TestWatermarksOutliveLeadersAndControllers(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.pass(soon)
		end := f.produce(10_000, 5*time.Minute, nil)
		f.pass(soon)
		margin := f.expectOffset(end).Margin
		f.stop(2)
		f.elect(3)
		f.pass(soon)
		f.expectOffset(end)
		f.setLog(events, end-500, end) // the follower had not learned the last high watermark
		f.lead(3)
		f.pass(soon)
		if got := f.expectOffset(end); got.Margin < margin*9/10 || time.Since(time.UnixMilli(got.ReportedAt)) > soon {
			t.Errorf("the new leader has the watermark %+v after a margin of %d", got, margin)
		}
	})
}

func TestAReportThatAControllerTookWithItIsRepeated(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.pass(soon)
		f.setLog(events, 5, 5)
		f.pass(2 * sampleInterval)
		f.expectOffset(0)
		f.elect(3)
		f.pass(sampleInterval)
		must(t, f.nodes[3].writer.Flush(t.Context()))
		f.expectOffset(5)
	})
}

func TestALaterEpochWinsAndStillCoversTheLostOffsets(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.setLog(events, 9_000_000, 9_000_000)
		f.pass(soon)
		f.stop(2)
		f.setLog(events, 100, 100)
		f.lead(3)
		f.pass(soon)
		for from, late := range map[kafka.BrokerID]mark{
			2: {events, 0, Watermark{Offset: 9_000_001}}, 3: {events, 1, Watermark{Offset: 99}},
		} {
			_, err := f.nodes[1].writer.HandleRequest(t.Context(), from, encodeWatermarks([]mark{late}))
			must(t, err)
		}
		must(t, f.nodes[1].writer.Flush(t.Context()))
		if got := f.expectOffset(100); got.Ceiling(0, 0) < 8_800_000 {
			t.Errorf("the ceiling is %d", got.Ceiling(0, 0))
		}
	})
}

func TestADeletedTopicKeepsItsWatermarkAndCeilingUntilItIsGone(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.editEvents(func(_ *image.Topic, p *image.Partition) { p.Tier.Ceiling = 40 })
		f.setLog(events, 70, 70)
		f.pass(2 * sampleInterval)
		f.stop(2)
		f.deleteEvents()
		f.pass(soon)
		f.elect(3)
		f.pass(soon)
		f.expectOffset(70)
		if len(f.read().Deleted) != 1 || f.saved().Ceiling != 40 {
			t.Errorf("the checkpoint has %+v", f.read().Deleted)
		}
		f.change(image.Delta{DeletedChanged: []kafka.TopicID{events.ID}}, func(img *image.Image) *image.Image {
			return img.WithoutDeleted(events.ID)
		})
		f.pass(soon)
		if root := f.read().Root; slices.ContainsFunc(root.shards, holdsWatermarks) {
			t.Errorf("the checkpoint still has %v", root.Shards())
		}
	})
}

func TestTheMarginFollowsTheRate(t *testing.T) {
	for perSecond, want := range map[int64][2]int64{
		100: {MinMargin, MinMargin}, 10_000: {10_000 * 900, 10_000 * 1500}, 5_000_000: {MaxMargin, MaxMargin},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			end := f.produce(perSecond, 10*time.Minute, nil)
			if got := f.saved().Watermark.Margin; got < want[0] || got > want[1] {
				t.Errorf("%d records a second have a margin of %d, want %d", perSecond, got, want)
			}
			f.pass(12 * time.Hour)
			f.produce(1, time.Second, nil)
			f.pass(soon)
			if got := f.expectOffset(end + 1).Margin; got != MinMargin {
				t.Errorf("half a day after %d records a second, the margin is %d", perSecond, got)
			}
		})
	}
}

func TestTheMarginCoversRecordsAboveAStalledHighWatermark(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.pass(soon)
		for minute := range int64(90) {
			f.setLog(events, 0, minute*100_000)
			f.pass(time.Minute)
			if got := f.expectOffset(0).Ceiling(0, 0); got < minute*100_000 {
				t.Fatalf("the ceiling is %d after %d minutes", got, minute)
			}
		}
	})
}

func TestGapsAreNotTraffic(t *testing.T) {
	const gap = 500_000_000
	for name, test := range map[string]struct {
		before, after func(*image.Topic, *image.Partition)
	}{
		"a ceiling": {before: func(_ *image.Topic, p *image.Partition) { p.Tier.Ceiling = gap }},
		"a ceiling that is cleared": {
			func(_ *image.Topic, p *image.Partition) { p.Tier.Ceiling = gap },
			func(_ *image.Topic, p *image.Partition) { p.Tier.Ceiling = 0 },
		},
		"a link": {before: func(topic *image.Topic, _ *image.Partition) {
			topic.Link = &image.TopicLink{Name: "l", State: image.LinkCopying}
		}},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.editEvents(test.before)
			f.pass(soon)
			f.setLog(events, gap+3, gap+3)
			if test.after != nil {
				f.editEvents(test.after)
			}
			f.pass(soon)
			if got := f.expectOffset(gap + 3).Margin; got != MinMargin {
				t.Errorf("the margin after %s is %d", name, got)
			}
		})
	}
}

func TestABurstGetsAnEarlyCheckpointAndNoAlarm(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		quiet := func(int64) {
			if outrun := f.nodes[2].writer.Outrun(); len(outrun) > 0 {
				t.Fatalf("reported as outrun: %+v", outrun)
			}
		}
		written := f.checkpointsOf(func() {
			f.produce(1_000_000, 3*sampleInterval, quiet)
			f.produce(1_000_000, 5*time.Minute, func(end int64) {
				quiet(end)
				if f.saved().Watermark.Ceiling(0, 0) < end {
					t.Fatalf("the log ends at %d, and the checkpoint has %+v", end, f.saved().Watermark)
				}
			})
		})
		if written > 12 {
			t.Errorf("%d checkpoints were written in five minutes", written)
		}
	})
}

func TestALogThatOutrunsItsCheckpointIsReported(t *testing.T) {
	for name, outage := range map[string]func(*fleet, bool){
		"bucket": (*fleet).breakBucket,
		"controller": func(f *fleet, down bool) {
			if down {
				f.stop(1)
			} else {
				f.start(1)
			}
		},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.produce(10_000, 10*time.Minute, nil)
			outage(f, true)
			limit := f.saved().Watermark.Ceiling(0, 0)
			if end := f.produce(10_000, 15*time.Minute, nil); end > limit || len(f.nodes[2].writer.Outrun()) > 0 {
				t.Fatalf("without the %s: %+v at offset %d of %d", name, f.nodes[2].writer.Outrun(), end, limit)
			}
			end := f.produce(10_000, 10*time.Minute, nil)
			f.pass(sampleInterval)
			if got := f.nodes[2].writer.Outrun(); len(got) != 1 || got[0].Topic != "events" || got[0].Offsets != end-limit {
				t.Errorf("without the %s: %+v at offset %d of %d", name, got, end, limit)
			}
			outage(f, false)
			f.pass(soon)
			if got := f.nodes[2].writer.Outrun(); len(got) > 0 {
				t.Errorf("after the %s is back: %+v", name, got)
			}
		})
	}
}

func TestWhatCountsAsOutrunInAnOutage(t *testing.T) {
	const far = 50 * MinMargin
	ceiling := func(_ *image.Topic, p *image.Partition) { p.Tier.Ceiling = far }
	for name, test := range map[string]struct {
		edit          func(*image.Topic, *image.Partition)
		unsaved, want bool
	}{
		"traffic":                   {edit: func(*image.Topic, *image.Partition) {}, want: true},
		"a ceiling":                 {edit: ceiling},
		"a ceiling that it lacks":   {edit: ceiling, unsaved: true, want: true},
		"a link":                    {edit: func(topic *image.Topic, _ *image.Partition) { topic.Link = &image.TopicLink{} }},
		"an attached topic":         {edit: func(topic *image.Topic, _ *image.Partition) { topic.Source = theirs }},
		"a topic without tiering":   {edit: func(topic *image.Topic, _ *image.Partition) { topic.Configs = nil }},
		"uploads that have gone on": {edit: func(_ *image.Topic, p *image.Partition) { p.Tier.End = far }, unsaved: true},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.pass(soon)
			f.breakBucket(test.unsaved)
			f.editEvents(test.edit)
			f.pass(2 * soon)
			f.breakBucket(true)
			f.setLog(events, far+1, far+1)
			f.pass(soon)
			if got := f.nodes[2].writer.Outrun(); len(got) > 0 != test.want {
				t.Errorf("%s: %+v", name, got)
			}
		})
	}
}

func TestRestoredPartitionsInheritTheWatermarksOfTheLostCluster(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		inFleet(t, func(t *testing.T, f *fleet) {
			end := f.produce(10_000, 5*time.Minute, nil)
			f.pass(soon)
			lost := f.expectOffset(end)
			f.stop(1, 2, 3)
			f.cluster, f.meta.recorded = theirs, nil
			f.setLog(events, 0, 0)
			f.editEvents(func(topic *image.Topic, p *image.Partition) {
				topic.Origins, p.Leader, p.Epoch, p.Tier.Ceiling = []kafka.UUID{ours, theirs}, 1, 9, lost.Ceiling(0, 0)
			})
			if deleted {
				f.deleteEvents()
			} else {
				end = 0
			}
			f.start(1)
			got := f.expectOffset(end)
			if got.Margin < lost.Margin*9/10 || got.Margin > lost.Margin || f.saved().Ceiling != lost.Ceiling(0, 0) {
				t.Errorf("the first checkpoint has %+v after %+v", f.saved(), lost)
			}
		})
	}
}

func TestACorruptShardOfWatermarksIsReplacedFromAnEarlierCheckpoint(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.setLog(events, 70, 70)
		f.pass(soon)
		f.stop(2)
		f.deleteEvents()
		f.pass(soon)
		shard := f.watermarkShard()
		put(t, f.bucket, shard.Key, make([]byte, shard.Bytes))
		f.elect(3)
		f.pass(soon)
		f.expectOffset(70)
	})
}

func TestOldShardsOfWatermarksAreDeletedAndReadReplicasSkipThem(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.produce(1, 20*time.Minute, nil)
		if all, used := f.nodes[1].keys(shardPrefix(ours)), named(f.nodes[1].writer.roots); len(all) != len(used) {
			t.Errorf("the bucket has %d shards, of which checkpoints name %d", len(all), len(used))
		}
		must(t, f.bucket.Delete(t.Context(), f.watermarkShard().Key))
		if read, err := new(Follower).Newest(t.Context(), f.bucket, ours); err != nil || len(read.Topics) != 1 {
			t.Errorf("%+v: %v", read, err)
		}
	})
}

func TestManyPartitionsCostOneSmallShard(t *testing.T) {
	for partitions, shards := range map[int]int{10_000: 1, maxMarks: 2} {
		inFleet(t, func(t *testing.T, f *fleet) {
			wide := ledTopic(id(0x30), "wide", partitions)
			last := kafka.TopicIDPartition{ID: wide.ID, Partition: int32(partitions - 1)}
			f.change(image.Delta{TopicsCreated: []*image.Topic{wide}}, func(img *image.Image) *image.Image {
				return img.WithTopic(wide)
			})
			f.setLog(last, 7, 7)
			f.pass(sampleInterval)
			must(t, f.nodes[1].writer.Flush(t.Context()))
			read := f.read()
			refs := slices.DeleteFunc(read.Root.shards, func(ref shardRef) bool { return !holdsWatermarks(ref) })
			if got := read.Topics[1].Partitions[last.Partition].Watermark; got.Offset != 7 || len(refs) != shards ||
				refs[0].bytes > int64(32*partitions) {
				t.Errorf("%d partitions: %+v in %+v", partitions, got, refs)
			}
		})
	}
}

func TestInvalidWatermarksAreRejected(t *testing.T) {
	valid := encodeWatermarks([]mark{{tp: events}})
	for name, request := range map[string][]byte{
		"truncated":         valid[:len(valid)-1],
		"a negative offset": encodeWatermarks([]mark{{events, 0, Watermark{Offset: -1}}}),
		"a huge margin":     encodeWatermarks([]mark{{events, 0, Watermark{Margin: MaxMargin + 1}}}),
	} {
		if _, err := NewWriter(Options{}).HandleRequest(t.Context(), 2, request); !errors.Is(err, kafka.InvalidRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := parseProtections([]byte{1, 0, 0, 0, 0}, 2); err == nil {
		t.Error("one result was accepted for two watermarks")
	}
}
