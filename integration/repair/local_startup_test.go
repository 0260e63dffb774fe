//go:build integration

package repair

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func TestLocalCorruptionAboveTheBucketLeavesTheUploadedRecordsReadableAfterARestart(t *testing.T) {
	for name, damage := range map[string]func(*onDisks){
		"a sealed segment is truncated": func(c *onDisks) {
			c.Configure(4, "t", "remote.copy.lag.ms=3600000")
			c.SalvageBatches(60, 20)
			c.Stop(1)
			file := testbed.Try(c.Members[1].Disks.Files.OpenReadWrite(c.segment(1, 54))).OrFail(c.T)
			c.Must(file.Truncate(testbed.Try(file.Size()).OrFail(c.T) - 10))
			c.Must(file.Close())
		},
		"the active segment is corrupt when the broker is killed": func(c *onDisks) {
			c.Sleep(70 * time.Second) // the flushed offset is saved
			c.corrupt(1, 54)
			c.Crash(machine.LoseNothing, 1)
		},
		"the active segment is missing": func(c *onDisks) {
			c.Stop(1)
			c.Must(c.Members[1].Disks.Files.Remove(c.segment(1, 54)))
		},
		"the partition's directory is missing": func(c *onDisks) {
			c.Stop(1)
			c.Must(c.Members[1].Disks.Files.RemoveAll(c.FolderOf(1, "t", 0)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLocalLogs(t, []int{1}, true, 1, func(c *onDisks) {
				damage(c)
				testbed.ExpectEqual(c.T, "the remote end offset", c.TierOfT().End, 54)
				c.Begin(1)
				c.Sleep(30 * time.Second)
				if response := c.FetchAt(1, "", 0); len(response.RecordBatches) == 0 {
					c.Errorf("the object and the segment of offset 0 are intact, but a fetch gets %v, and health finds%s",
						kafka.Errno(response.ErrorCode), c.Findings(4))
				}
			})
		})
	}
}

func TestOfflineOnlyReplicaServesUploadedRecordsWithoutShowingAnEnd(t *testing.T) {
	withLocalLogs(t, []int{1}, true, 1, func(c *onDisks) {
		c.Must(c.DeleteBelow(5))
		active := testbed.Try(vfs.ReadFile(c.Members[1].Disks.Files, c.segment(1, 54))).OrFail(c.T)
		c.corrupt(1, 54)
		c.Crash(machine.LoseNothing, 1)
		c.Begin(1)
		c.Sleep(30 * time.Second)
		testbed.ExpectWords(c.T, c.Findings(4), "logs_offline", "offsets 54 to 59 of t-0",
			"There is no other replica of topic t.", "`firn cluster elect-leaders t --unclean`")
		c.SendSequence(1, 7, 0, kerr.KafkaStorageError)
		c.Equal("the high watermark", c.FetchAt(1, "", 5).HighWatermark, 60)
		for offset, want := range map[int64]kafka.Errno{
			4: kafka.OffsetOutOfRange, 54: kafka.KafkaStorageError, 60: kafka.KafkaStorageError, 70: kafka.KafkaStorageError,
		} {
			c.Equal(fmt.Sprint("the error at offset ", offset), kafka.Errno(c.FetchAt(1, "", offset).ErrorCode), want)
		}
		c.Equal("the earliest offset", c.OffsetAt("t", 0, testbed.Earliest), 5)
		c.Equal("the offset of an old timestamp", c.OffsetAt("t", 0, 1), 5)
		for _, timestamp := range []int64{-1, -3, time.Now().UnixMilli()} {
			request, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
			asked.Timestamp = timestamp
			request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
			found := testbed.Try(testbed.Ask[*kmsg.ListOffsetsResponse](c.Operator(1), request)).OrFail(c.T).Topics[0].Partitions[0]
			c.Equal(fmt.Sprint("the error for timestamp ", timestamp), kafka.Errno(found.ErrorCode), kafka.KafkaStorageError)
		}

		// These consumers resume with a leader epoch, which they validate first. One is beyond the uploaded records.
		resume := func(offset int64) *kgo.Client {
			return c.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(offset).WithEpoch(0)}}))
		}
		poll := func(client *kgo.Client, count int) (records []*kgo.Record) {
			for ctx := c.Ctx(); len(records) < count; {
				fetches := client.PollFetches(ctx)
				c.Must(fetches.Err())
				records = append(records, fetches.Records()...)
			}
			return records
		}
		behind, ahead := resume(10), resume(57)
		testbed.ExpectSame(c.T, poll(behind, 44), c.sent[10:54])
		c.Sleep(10 * time.Second)

		c.Stop(1)
		c.Must(vfs.WriteFileAtomic(c.Members[1].Disks.Files, c.segment(1, 54), active))
		c.Begin(1)
		testbed.ExpectSame(c.T, poll(behind, 6), c.sent[54:])
		testbed.ExpectSame(c.T, poll(ahead, 3), c.sent[57:])
		c.SalvageBatches(60, 1)
		c.ExpectHealth(4, "single_replicas")
	})
}

func TestLocalDamageThatKeepsALogOfflineIsReportedWithItsOffsets(t *testing.T) {
	for size, want := range map[int64]string{
		0:  "offsets 54 to 59 of t-0 are missing",
		10: "offsets 54 to 59 of t-0 are unreadable",
	} {
		t.Run(want, func(t *testing.T) {
			withLocalLogs(t, []int{1}, false, 1, func(c *onDisks) {
				c.Stop(1)
				c.cut(54, size)
				c.Begin(1)
				c.Sleep(30 * time.Second)
				testbed.ExpectWords(c.T, c.Findings(4), "logs_offline", want)
			})
		})
	}
}

// cut truncates a segment of broker 1, or removes it if size is negative. It returns the intact file.
func (c *onDisks) cut(baseOffset int, size int64) []byte {
	files, name := c.Members[1].Disks.Files, c.segment(1, baseOffset)
	intact := testbed.Try(vfs.ReadFile(files, name)).OrFail(c.T)
	if size < 0 {
		c.Must(files.Remove(name))
	} else {
		c.Must(vfs.WriteFileAtomic(files, name, intact[:size]))
	}
	return intact
}

//suite:compat
func TestUntieredOnlyReplicaServesTheSegmentsBesideADamagedOne(t *testing.T) {
	for _, one := range []struct {
		base   int
		size   int64
		killed bool
	}{{0, -1, false}, {0, 10, true}, {18, 0, false}, {18, -1, true}, {36, -1, false}, {36, 5000, false}} {
		t.Run(fmt.Sprintf("%+v", one), func(t *testing.T) {
			withLocalLogs(t, []int{1}, false, 1, func(c *onDisks) {
				if one.killed {
					c.Crash(machine.LoseNothing, 1)
				} else {
					c.Stop(1)
				}
				intact, base, end := c.cut(one.base, one.size), int64(one.base), int64(one.base+18)
				c.Begin(1)
				c.Sleep(30 * time.Second)
				c.Equal("the error in the active segment", c.FetchAt(1, "", 54).ErrorCode, 0)
				c.sent = append(c.sent, c.SalvageBatches(60, 1)...)
				c.Restart(1)
				c.Sleep(30 * time.Second)
				testbed.ExpectWords(t, c.Findings(4), "logs_offline", fmt.Sprintf("offsets %d to %d of t-0", base, end-1))
				c.Equal("the error in the damaged segment", kafka.Errno(c.FetchAt(1, "", end-1).ErrorCode), kafka.KafkaStorageError)
				c.Equal("the earliest offset", c.OffsetAt("t", 0, testbed.Earliest), 0)
				testbed.ExpectSame(t, c.ReadTo("t", 0, end, 61), c.sent[end:])
				if base > 0 {
					testbed.ExpectSame(t, c.ReadTo("t", 0, 0, base), c.sent[:base])
				}
				c.Stop(1)
				c.Must(vfs.WriteFileAtomic(c.Members[1].Disks.Files, c.segment(1, one.base), intact))
				c.Begin(1)
				testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 61), c.sent)
				c.ExpectHealth(4, "topics_untiered", "single_replicas")
			})
		})
	}
}

func TestMissingSegmentOfAnOnlyReplicaIsUploadedWhenItIsPutBack(t *testing.T) {
	withLocalLogs(t, []int{1}, true, 1, func(c *onDisks) {
		c.Configure(4, "t", "remote.copy.lag.ms=3600000")
		c.sent = append(c.sent, c.SalvageBatches(60, 20)...)
		c.Stop(1)
		intact := c.cut(54, -1)
		c.Begin(1)
		c.Configure(4, "t", "remote.copy.lag.ms=0")
		c.Sleep(time.Minute)
		c.Equal("the error in the active segment", c.FetchAt(1, "", 79).ErrorCode, 0)
		c.Equal("the remote end offset", c.TierOfT().End, 54)
		c.Stop(1)
		c.Must(vfs.WriteFileAtomic(c.Members[1].Disks.Files, c.segment(1, 54), intact))
		c.Begin(1)
		c.Within(5*time.Minute, "the segment is uploaded", func() bool { return c.TierOfT().End > 54 })
		testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 80), c.sent)
		c.Sleep(10 * time.Second) // for a complete restore point
		c.ExpectHealth(4, "single_replicas")
	})
}

// A batch's checksum does not cover its base offset.
func TestLocalCorruptionOfAFlushedBaseOffsetIsReportedAfterAKill(t *testing.T) {
	for name, lowBytes := range map[string][]byte{
		"below the flushed offset":  {0, 55},
		"beyond the flushed offset": {1, 54},
	} {
		t.Run(name, func(t *testing.T) {
			withLocalLogs(t, []int{1}, false, 1, func(c *onDisks) {
				c.Sleep(70 * time.Second) // the flushed offset is saved
				file := testbed.Try(c.Members[1].Disks.Files.OpenReadWrite(c.segment(1, 54))).OrFail(c.T)
				size := testbed.Try(file.Size()).OrFail(c.T)
				testbed.Try(file.WriteAt(lowBytes, 6)).OrFail(c.T)
				c.Must(file.Close())
				c.Crash(machine.LoseNothing, 1)
				c.Begin(1)
				c.Sleep(30 * time.Second)
				if left := testbed.Try(c.Members[1].Disks.Files.Stat(c.segment(1, 54))).OrFail(c.T).Size(); left != size {
					c.Errorf("recovery kept %d of %d flushed bytes", left, size)
				}
				testbed.ExpectWords(c.T, c.Findings(4), "logs_offline", "offsets 54 to 59 of t-0")
			})
		})
	}
}

// The corrupt base offset must not make the shortest log seem the most complete.
func TestLocalCorruptionOfAFlushedBaseOffsetLosesNothingThatOtherReplicasHave(t *testing.T) {
	withLocalLogs(t, []int{1, 2, 3}, false, 2, func(c *onDisks) {
		c.Sleep(70 * time.Second) // the flushed offset is saved
		file := testbed.Try(c.Members[2].Disks.Files.OpenReadWrite(c.segment(2, 54))).OrFail(c.T)
		testbed.Try(file.WriteAt([]byte{1}, 6)).OrFail(c.T)
		c.Must(file.Close())
		c.Crash(machine.LoseNothing, 1, 2, 3)
		c.Begin(1, 2, 3)
		c.Sleep(2 * time.Minute)
		p := c.TopicT().Partitions[0]
		if response := c.FetchAt(int(p.Leader), "", 55); response.HighWatermark != 60 {
			c.Errorf("leader %d with the ISR %v serves %d bytes from offset 55 to the high watermark %d, and health finds%s",
				p.Leader, p.ISR, len(response.RecordBatches), response.HighWatermark, c.Findings(4))
		}
	})
}
