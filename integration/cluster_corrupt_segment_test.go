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
	"github.com/firnlog/firn/internal/vfs"
)

// withCorruptSegment writes 60 batches of one record to topic t without uploading them. It then corrupts the first
// batch on the first replica, and leaves the others stopped.
func withCorruptSegment(t *testing.T, replicas []int, body func(c *cluster, sent []*kgo.Record)) {
	besideController(t, []string{"firn.tier.checkpoint.interval.ms=2000"}, func(c *cluster) {
		c.createOn(replicas, "t", tiered(map[string]string{
			"remote.log.copy.disable": "true", "local.retention.ms": "-2", "min.insync.replicas": "1",
		}))
		client, sent := c.client(), numbered("t", 0, 0, 60, 1000)
		for _, record := range sent {
			c.produce(client, record)
		}
		client.Close()
		c.stop(replicas[1:]...)
		c.stop(replicas[0])
		files, name := c.members[replicas[0]].disks.Files, c.folderOf(replicas[0], "t", 0)+"/00000000000000000000.log"
		data := try(vfs.ReadFile(files, name)).orFail(t)
		data[70] ^= 1
		must(t, vfs.WriteFileAtomic(files, name, data))
		c.begin(replicas[0])
		c.configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
		body(c, sent)
	})
}

func TestACorruptSegmentOfTheOnlyReplicaIsReportedAndUploadsContinue(t *testing.T) {
	withCorruptSegment(t, []int{1}, func(c *cluster, sent []*kgo.Record) {
		expectLoss := func(leader int, findings ...string) {
			t.Helper()
			c.sleep(10 * time.Second)
			if code := c.fetchAt(leader, "", 0).ErrorCode; code != kerr.InvalidRecord.Code {
				t.Errorf("a fetch of the lost offset returns %v", kerr.ErrorForCode(code))
			}
			expectSame(t, c.readTo("t", 0, 1, 60), sent[1:])
			if said := c.expectHealth(4, findings...); !strings.Contains(said, "offsets 0 to 0 of t-0") {
				t.Errorf("health says %s", said)
			}
		}
		c.awaitUploadOfT()
		expectLoss(1, "records_lost", "records_corrupt", "single_replicas")
		c.crash(loseAllUnsynced, c.running()...)
		c.wipe(1, 2, 3, 4)
		report := c.restore(4, firn.RestoreOptions{})
		if said := fmt.Sprint(report.Topics); !strings.Contains(said, "offsets [0, 1) are lost") {
			t.Errorf("the restore reports %s", said)
		}
		c.begin(1, 2, 3, 4)
		expectLoss(c.leaderOf("t", 0), "records_corrupt", "single_replicas")
	})
}

func TestNothingOfACorruptSegmentIsGivenUpWhileAnotherReplicaIsDown(t *testing.T) {
	withCorruptSegment(t, []int{1, 2}, func(c *cluster, sent []*kgo.Record) {
		if c.sleep(5 * time.Minute); c.tierOfT().End != 0 {
			t.Fatalf("the partition is uploaded up to offset %d", c.tierOfT().End)
		}
		c.begin(2)
		c.awaitUploadOfT()
		expectSame(t, c.readTo("t", 0, 0, 60), sent)
	})
}
