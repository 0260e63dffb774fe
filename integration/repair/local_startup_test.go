//go:build integration

package repair

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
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
			c.Skip("open defect: the log stays offline, because recovery cannot find the end of a corrupt active segment")
			c.Sleep(70 * time.Second) // the flushed offset is saved
			c.corrupt(1, 54)
			c.Crash(machine.LoseNothing, 1)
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

func TestLocalDamageThatKeepsALogOfflineIsReportedWithItsOffsets(t *testing.T) {
	for size, want := range map[int64]string{
		0:  "offsets 0 to 17 of t-0 are missing",
		10: "offsets 0 to 17 of t-0 are unreadable",
	} {
		t.Run(want, func(t *testing.T) {
			withLocalLogs(t, []int{1}, false, 1, func(c *onDisks) {
				c.Stop(1)
				file := testbed.Try(c.Members[1].Disks.Files.OpenReadWrite(c.segment(1, 0))).OrFail(c.T)
				c.Must(file.Truncate(size))
				c.Must(file.Close())
				c.Begin(1)
				c.Sleep(30 * time.Second)
				testbed.ExpectWords(c.T, c.Findings(4), "logs_offline", want)
			})
		})
	}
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
