//go:build integration

package repair

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// onDisks is a cluster whose topic t has 60 records in three sealed segments and an active one. Node 4 is the
// controller.
type onDisks struct {
	*testbed.Cluster
	sent   []*kgo.Record
	intact []byte
}

func withLocalLogs(t *testing.T, replicas []int, tiered bool, minimum int, body func(c *onDisks)) {
	testbed.BesideController(t, nil, func(cluster *testbed.Cluster) {
		c := &onDisks{Cluster: cluster}
		c.CreateOn(replicas, "t", testbed.Tiered(map[string]string{
			"remote.storage.enable": fmt.Sprint(tiered), "local.retention.ms": "-2", "min.insync.replicas": fmt.Sprint(minimum),
		}))
		c.sent = c.SalvageBatches(0, 60)
		if tiered {
			c.Within(5*time.Minute, "the segments are uploaded", func() bool { return c.TierOfT().End >= 54 })
		}
		c.Sleep(5 * time.Second)
		c.intact = c.LogOf(1, "t", 0)
		body(c)
	})
}

func (c *onDisks) segment(id, baseOffset int) string {
	return fmt.Sprintf("%s/%020d.log", c.FolderOf(id, "t", 0), baseOffset)
}

// corrupt changes the first record of a segment in place.
func (c *onDisks) corrupt(id, baseOffset int) {
	file := testbed.Try(c.Members[id].Disks.Files.OpenReadWrite(c.segment(id, baseOffset))).OrFail(c.T)
	defer file.Close()
	testbed.Try(file.WriteAt([]byte{0xff}, 200)).OrFail(c.T)
}

// scrub requests a scrub, and returns the number of findings.
func (c *onDisks) scrub() (failed int) {
	c.ExpectResponse(4, "POST "+view.PathScrub, http.StatusOK)
	c.Sleep(10 * time.Millisecond)
	for _, broker := range testbed.GetJSON[view.Scrub](c.Cluster, 4, view.PathScrub).Brokers {
		failed += broker.Failed
	}
	return failed
}

// keepsISR lets some time pass, in which the ISR must have at least so many members.
func (c *onDisks) keepsISR(members int, d time.Duration) {
	c.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); c.Sleep(100 * time.Millisecond) {
		if isr := c.TopicT().Partitions[0].ISR; len(isr) < members {
			c.Fatalf("the ISR is %v", isr)
		}
	}
}

func (c *onDisks) expectIntact(ids ...int) {
	c.Helper()
	for _, id := range ids {
		if !bytes.Equal(c.LogOf(id, "t", 0), c.intact) {
			c.Errorf("the log of broker %d is not repaired", id)
		}
	}
	if len(ids) == 2 {
		c.ExpectHealth(4, "topics_untiered", "two_replicas")
	} else {
		c.ExpectHealth(4, "topics_untiered")
	}
}

func TestLocalSegmentThatIsUploadedIsDroppedOnEveryReplica(t *testing.T) {
	withLocalLogs(t, []int{1, 2, 3}, true, 2, func(c *onDisks) {
		c.corrupt(1, 0)
		c.corrupt(2, 18)
		c.Must(c.Members[3].Disks.Files.Remove(c.segment(3, 36)))
		testbed.ExpectEqual(c.T, "findings", c.scrub(), 3)
		c.keepsISR(3, 20*time.Second)
		testbed.ExpectEqual(c.T, "leader epoch", c.Partition("t").LeaderEpoch, 0)
		testbed.ExpectEqual(c.T, "findings after the repair", c.scrub(), 0)
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, 60), c.sent)
		c.ExpectResponse(2, "GET /metrics", http.StatusOK, `firn_storage_repairs_total{kind="dropped"} 1`)
		c.ExpectHealth(4)
	})
}

func TestLocalSegmentThatIsUploadedAndTruncatedLeavesItsPartitionOnline(t *testing.T) {
	withLocalLogs(t, []int{1}, true, 1, func(c *onDisks) {
		c.Stop(1)
		file := testbed.Try(c.Members[1].Disks.Files.OpenReadWrite(c.segment(1, 18))).OrFail(c.T)
		c.Must(file.Truncate(5000))
		c.Must(file.Close())
		c.corrupt(1, 36)
		c.Begin(1)
		c.AwaitISR("t", 1)
		testbed.ExpectEqual(c.T, "the error of the first fetch", c.FetchAt(1, "", 36).ErrorCode, 0)
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, 60), c.sent)
		c.Sleep(5 * time.Second)
		c.ExpectHealth(4, "single_replicas")
	})
}

func TestLocalCorruptionOfTheLeaderDoesNotBlockANewReplica(t *testing.T) {
	withLocalLogs(t, []int{1, 2, 3}, false, 2, func(c *onDisks) {
		c.corrupt(1, 0)
		c.Stop(3)
		c.Wipe(3)
		c.Begin(3)
		c.keepsISR(2, time.Minute)
		c.expectIntact(1, 2, 3)
	})
}

func TestLocalCorruptionInDifferentPlacesIsRepairedOneReplicaAtATime(t *testing.T) {
	for minimum := 1; minimum <= 2; minimum++ {
		withLocalLogs(t, []int{1, 2, 3}, false, minimum, func(c *onDisks) {
			for i := range 3 {
				c.corrupt(i+1, 18*i)
			}
			testbed.ExpectEqual(c.T, "findings", c.scrub(), 3)
			c.keepsISR(2, 2*time.Minute)
			c.expectIntact(1, 2, 3)
		})
	}
}

func TestLocalCorruptionOfEveryReplicaKeepsAllFilesAndIsAnError(t *testing.T) {
	withLocalLogs(t, []int{1, 2, 3}, false, 1, func(c *onDisks) {
		for id := 1; id <= 3; id++ {
			c.corrupt(id, 18)
		}
		c.scrub()
		c.keepsISR(2, 93*time.Second)
		testbed.ExpectEqual(c.T, "error", c.FetchAt(c.LeaderOf("t", 0), "", 18).ErrorCode, kerr.KafkaStorageError.Code)
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 19, 60), c.sent[19:])
		c.ExpectResponse(4, "GET "+view.PathHealth, http.StatusOK, "offsets 18 to 35 of t-0")
		for id := 1; id <= 3; id++ {
			kept := 0
			for _, folder := range c.FoldersNamed(id, "t") {
				kept = max(kept, len(c.LogIn(id, folder)))
			}
			testbed.ExpectEqual(c.T, "bytes that are kept", kept, len(c.intact))
		}
	})
}

func TestLocalCorruptionThatOnlyTheScrubMeetsStopsNoWrites(t *testing.T) {
	withLocalLogs(t, []int{1, 2}, false, 2, func(c *onDisks) {
		c.corrupt(1, 0)
		c.scrub()
		c.keepsISR(2, 30*time.Second)
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, 60), c.sent)
		if said := c.Findings(4); !strings.Contains(said, "logs_offline") {
			c.Errorf("health finds %s", said)
		}
		c.Configure(4, "t", "min.insync.replicas=1")
		c.Sleep(30 * time.Second)
		c.expectIntact(1, 2)
	})
}
