//go:build integration

package erasure

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

//suite:release
func TestLostOffsetsOutlastRewritesAndARestoreUntilTheyAreErased(t *testing.T) {
	settings := []string{
		"firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000", "firn.tier.gc.grace.ms=3000",
	}
	for _, policy := range []string{"delete", "compact"} {
		t.Run(policy, func(t *testing.T) {
			testbed.BesideController(t, settings, func(c *testbed.Cluster) {
				c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{
					"remote.log.copy.disable": "true", "local.retention.ms": "-2",
					"cleanup.policy": policy, "firn.undo.ms": "0", "internal.segment.bytes": "1500",
				}))
				sent := c.SalvageBatches(0, 2)[1:]
				c.Stop(1)
				c.FlipByteOfT(1, 200)
				c.Begin(1)
				c.Configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
				c.AwaitUploadOfT()
				for i := range 11 {
					sent = append(sent, c.SalvageBatches(2+i, 1)...)
					c.AwaitUploadOfT()
				}
				c.Sleep(20 * time.Minute)
				check := func(findings ...string) {
					if code := c.FetchAt(c.LeaderOf("t", 0), "", 0).ErrorCode; code != kerr.InvalidRecord.Code {
						t.Errorf("a fetch of the lost offset returns %v", kerr.ErrorForCode(code))
					}
					testbed.ExpectSame(t, c.ReadTo("t", 0, 1, 13), sent)
					c.ExpectHealth(4, findings...)
				}
				check("records_lost", "records_corrupt", "single_replicas")
				c.Crash(machine.LoseAllUnsynced, c.Running()...)
				c.Wipe(1, 2, 3, 4)
				c.Restore(4, firn.RestoreOptions{})
				c.Begin(1, 2, 3, 4)
				c.Sleep(10 * time.Second)
				check("records_corrupt", "single_replicas")
				eraseLostOffsets(c, 0)
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
				c.ExpectHealth(4, "single_replicas")
			})
		})
	}
}

// eraseLostOffsets erases offsets of t-0, and checks that the dry run and the receipt count each of them.
func eraseLostOffsets(c *testbed.Cluster, offsets ...int) {
	c.Helper()
	e, file := &erasing{Cluster: c}, ""
	for _, offset := range offsets {
		file += fmt.Sprintf("0:%d\n", offset)
	}
	found := e.dryRun(keylist.Offsets, file)
	if found.Records != int64(len(offsets)) || found.Unmatched != 0 {
		c.Errorf("the dry run finds %+v", found)
	}
	c.Must(e.tryOrder(e.request(keylist.Offsets, file)))
	testbed.ExpectEqual(c.T, "erased records", e.awaitStage(image.ErasureDone).Receipt.Records, int64(len(offsets)))
}

func TestAnErasureTurnsOnlyTheListedLostOffsetsIntoAGap(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.checkpoint.interval.ms=2000", "firn.tier.gc.grace.ms=3000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.SalvageTopic())
		client := c.Client(kgo.ProducerLinger(time.Second))
		c.Produce(client, testbed.Numbered("t", 0, 0, 5, 100)...)
		client.Close()
		sent := c.SalvageBatches(5, 30)
		c.Stop(1)
		c.FlipByteOfT(1, testbed.InFirstRecord)
		c.Begin(1)
		c.Configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
		c.AwaitUploadOfT()
		testbed.ExpectEqual(t, "directories with the corrupt file", len(c.LostFolders(1)), 1)
		eraseLostOffsets(c, 0, 1, 3)
		testbed.ExpectEqual(t, "directories with the corrupt file", len(c.LostFolders(1)), 0)
		testbed.ExpectEqual(t, "the error of a fetch", c.FetchAt(1, "", 0).ErrorCode, kerr.InvalidRecord.Code)
		if said := c.ExpectHealth(4, "records_corrupt", "single_replicas"); !strings.Contains(said, "offsets 2 to 2") ||
			!strings.Contains(said, "firn erase t --offsets") {
			t.Errorf("health says %s", said)
		}
		eraseLostOffsets(c, 2, 4)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
		c.ExpectHealth(4, "single_replicas")
	})
}
