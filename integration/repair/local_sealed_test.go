//go:build integration

package repair

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func (c *onDisks) poll(client *kgo.Client, count int) (records []*kgo.Record) {
	for ctx := c.Ctx(); len(records) < count; {
		fetches := client.PollFetches(ctx)
		c.Must(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func (c *onDisks) consumerAt(offset kgo.Offset, options ...kgo.Opt) *kgo.Client {
	return c.Client(append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: offset}}))...)
}

func TestOfflineUntieredOnlyReplicaServesItsSealedSegments(t *testing.T) {
	for _, size := range []int64{-1, 1500} {
		t.Run(fmt.Sprint("size ", size), func(t *testing.T) {
			withLocalLogs(t, []int{1}, false, 1, func(c *onDisks) {
				c.Must(c.DeleteBelow(5))
				c.Stop(1)
				active := c.cut(54, size)
				c.Begin(1)
				c.Sleep(30 * time.Second)
				testbed.ExpectWords(t, c.Findings(4), "logs_offline", "to 59 of t-0")
				c.SendSequence(1, 7, 0, kerr.KafkaStorageError)
				c.Equal("the high watermark", c.FetchAt(1, "", 5).HighWatermark, 60)
				for offset, want := range map[int64]kafka.Errno{
					4: kafka.OffsetOutOfRange, 53: 0, 54: kafka.KafkaStorageError, 70: kafka.KafkaStorageError,
				} {
					c.Equal(fmt.Sprint("the error at offset ", offset), kafka.Errno(c.FetchAt(1, "", offset).ErrorCode), want)
				}
				c.Equal("the earliest offset", c.OffsetAt("t", 0, testbed.Earliest), 5)
				c.Equal("the offset of an old timestamp", c.OffsetAt("t", 0, 1), 5)
				behind := c.consumerAt(kgo.NewOffset().At(10).WithEpoch(0), kgo.FetchMinBytes(1<<20))
				ahead := c.consumerAt(kgo.NewOffset().At(57).WithEpoch(0))
				testbed.ExpectSame(t, c.poll(behind, 44), c.sent[10:54])
				c.Sleep(10 * time.Second)

				c.Stop(1)
				c.Must(vfs.WriteFileAtomic(c.Members[1].Disks.Files, c.segment(1, 54), active))
				c.Begin(1)
				testbed.ExpectSame(t, c.poll(behind, 6), c.sent[54:])
				testbed.ExpectSame(t, c.poll(ahead, 3), c.sent[57:])
			})
		})
	}
}

// The last sealed segment has an aborted transaction, and the start of one whose marker is lost.
func TestOfflineUntieredOnlyReplicaServesOnlyCommittedTransactions(t *testing.T) {
	withLocalLogs(t, []int{1}, false, 1, func(c *onDisks) {
		c.TransactInT("aborted", "committed")
		producer := c.Client(kgo.TransactionalID("p"))
		c.OpenInT(producer, "undecided")
		c.SalvageBatches(60, 18)
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryAbort))
		c.Sleep(70 * time.Second) // the flushed offset is saved
		c.Crash(machine.LoseNothing, 1)
		var active int
		for offset := 55; offset < 90; offset++ {
			if _, err := c.Members[1].Disks.Files.Stat(c.segment(1, offset)); err == nil {
				active = offset
			}
		}
		c.cut(active, -1)
		c.Begin(1)
		c.Sleep(30 * time.Second)
		consumer := c.consumerAt(kgo.NewOffset().At(59), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if got := c.poll(consumer, 2); len(got) != 2 || string(got[1].Value) != "committed" {
			t.Errorf("the consumer gets %.200q", testbed.FormatRecords(got))
		}
		c.Sleep(10 * time.Second)
		c.Equal("later committed records", consumer.BufferedFetchRecords(), 0)
		c.Equal("the error for uncommitted records", c.FetchAt(1, "", int64(active-1)).ErrorCode, 0)
	})
}
