//go:build integration

package integration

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
	"github.com/firnlog/firn/internal/vfs"
)

// withCorruptSegment writes 60 batches of one record to topic t without uploading them. It then corrupts the first
// batch on the first replica, and leaves the others stopped.
func withCorruptSegment(t *testing.T, replicas []int, body func(c *testbed.Cluster, sent []*kgo.Record)) {
	testbed.BesideController(t, []string{"firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
		c.CreateOn(replicas, "t", testbed.Tiered(map[string]string{
			"remote.log.copy.disable": "true", "local.retention.ms": "-2", "min.insync.replicas": "1",
		}))
		client, sent := c.Client(), testbed.Numbered("t", 0, 0, 60, 1000)
		for _, record := range sent {
			c.Produce(client, record)
		}
		client.Close()
		c.Stop(replicas[1:]...)
		c.Stop(replicas[0])
		files, name := c.Members[replicas[0]].Disks.Files, c.FolderOf(replicas[0], "t", 0)+"/00000000000000000000.log"
		data := testbed.Try(vfs.ReadFile(files, name)).OrFail(t)
		data[70] ^= 1
		testbed.Must(t, vfs.WriteFileAtomic(files, name, data))
		c.Begin(replicas[0])
		c.Configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
		body(c, sent)
	})
}

func TestACorruptSegmentOfTheOnlyReplicaIsReportedAndUploadsContinue(t *testing.T) {
	withCorruptSegment(t, []int{1}, func(c *testbed.Cluster, sent []*kgo.Record) {
		expectLoss := func(leader int, findings ...string) {
			t.Helper()
			c.Sleep(10 * time.Second)
			if code := c.FetchAt(leader, "", 0).ErrorCode; code != kerr.InvalidRecord.Code {
				t.Errorf("a fetch of the lost offset returns %v", kerr.ErrorForCode(code))
			}
			testbed.ExpectSame(t, c.ReadTo("t", 0, 1, 60), sent[1:])
			if said := c.ExpectHealth(4, findings...); !strings.Contains(said, "offsets 0 to 0 of t-0") {
				t.Errorf("health says %s", said)
			}
		}
		c.AwaitUploadOfT()
		expectLoss(1, "records_lost", "records_corrupt", "single_replicas")
		c.Crash(machine.LoseAllUnsynced, c.Running()...)
		c.Wipe(1, 2, 3, 4)
		report := c.Restore(4, firn.RestoreOptions{})
		if said := fmt.Sprint(report.Topics); !strings.Contains(said, "offsets [0, 1) are lost") {
			t.Errorf("the restore reports %s", said)
		}
		c.Begin(1, 2, 3, 4)
		expectLoss(c.LeaderOf("t", 0), "records_corrupt", "single_replicas")
	})
}

func TestNothingOfACorruptSegmentIsGivenUpWhileAnotherReplicaIsDown(t *testing.T) {
	withCorruptSegment(t, []int{1, 2}, func(c *testbed.Cluster, sent []*kgo.Record) {
		if c.Sleep(5 * time.Minute); c.TierOfT().End != 0 {
			t.Fatalf("the partition is uploaded up to offset %d", c.TierOfT().End)
		}
		c.Begin(2)
		c.AwaitUploadOfT()
		testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 60), sent)
	})
}
