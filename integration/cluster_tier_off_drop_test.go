//go:build integration

package integration

import (
	"encoding/binary"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
)

// dropRemote sends the request of `firn tier drop t` to a node that has no replica.
func (c *cluster) dropRemote(dryRun string) []view.TierDropPartition {
	c.t.Helper()
	status, body := c.send(4, http.MethodPost, view.PathTier+"/t/drop?dry_run="+dryRun, "")
	var dropped view.TierDrop
	if err := json.Unmarshal([]byte(body), &dropped); status != http.StatusOK || err != nil {
		c.t.Fatalf("the route returns %d %s", status, body)
	}
	return dropped.Partitions
}

func TestADiskThatIsLostWhileTieredStorageIsDisabledDeletesNothingFromTheBucket(t *testing.T) {
	besideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		sent := c.disableTierWithALaggingReplica()
		c.wipe(1)
		c.electTheLaggingReplica()
		c.begin(1)
		c.sleep(20 * time.Minute) // longer than the wait of hidden records
		if start := c.offsetAt("t", 0, earliest); start != 0 {
			t.Fatalf("the log starts at %d", start)
		}
		expectSame(t, c.read("t", 0, 0), sent)
		expectEqual(t, "downloaded bytes", c.localBytesOfT(1)+c.localBytesOfT(2), 0)
		if said := c.expectHealth(4, "tier_disabling_waits"); !strings.Contains(said, "firn tier drop t") {
			t.Errorf("health says %s", said)
		}

		c.configure(2, "t", "retention.ms=1000", "firn.undo.ms=0") // they expire as usual
		c.within(30*time.Minute, "the remote segments are gone", func() bool { return c.tierOfT().Segments == 0 })
	})
}

func TestRecordsThatAreOnlyInTheBucketStayUntilTheOperatorDropsThem(t *testing.T) {
	for name, settings := range map[string][]string{
		"local retention is raised": {"local.retention.ms=-2"}, "the topic is compacted": {"cleanup.policy=compact"},
	} {
		t.Run(name, func(t *testing.T) {
			withHistory(t, []string{"local.retention.ms=1"}, func(c *cluster, sent []*kgo.Record) {
				c.sleep(5 * time.Second)
				if status, body := c.send(4, http.MethodPost, view.PathTier+"/t/drop", ""); status != http.StatusConflict {
					t.Fatalf("while tiered storage is enabled, the route returns %d %s", status, body)
				}
				c.configure(4, "t", append(settings, "remote.storage.enable=false", "remote.log.delete.on.disable=true")...)
				sent = append(sent, c.batches("t", 0, 300, 10)...)
				want := []view.TierDropPartition{{From: 0, To: 300}}
				if listed := c.dropRemote("true"); !slices.Equal(listed, want) {
					t.Errorf("a dry run lists %+v", listed)
				}
				c.sleep(3 * hiddenFor)
				expectSame(t, c.everything("t", 0), sent)
				c.expectHealth(4, "tier_disabling_waits")

				if dropped, again := c.dropRemote("false"), c.dropRemote("false"); !slices.Equal(dropped, want) || len(again) > 0 {
					t.Errorf("the route drops %+v, and then %+v", dropped, again)
				}
				expectEqual(t, "the end of the hidden records", c.tierOfT().Undo.ShownStart(0), 300)
				c.expectHealth(4)
				c.within(4*hiddenFor, "the objects are deleted", func() bool { return len(c.segments()) == 0 })
				expectSame(t, c.everything("t", 0), sent[300:])
			})
		})
	}
}

func TestDropKeepsRecordsThatAReplicaCanCopy(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"min.insync.replicas": "2"}))
		sent := c.batches("t", 0, 0, 300)
		c.sleep(30 * time.Second)
		c.configure(1, "t", "local.retention.ms=-2")
		sent = append(sent, c.batches("t", 0, 300, 300)...)
		c.sleep(30 * time.Second)
		c.moveReplicas("t", 0, 1, 3, 2)
		c.inSync("t")
		starts := c.localStarts()
		if starts[0] == 0 || starts[1] <= starts[0] {
			t.Fatalf("the local logs start at %v", starts)
		}
		c.disableTier()
		expectEqual(t, "the local log start offsets before the drop", c.localStarts(), starts)
		if dropped := c.dropRemote("false"); !slices.Equal(dropped, []view.TierDropPartition{{To: starts[0]}}) {
			t.Fatalf("with local logs from %v on, the route drops %+v", starts, dropped)
		}
		c.within(5*time.Minute, "the remote segments are gone", func() bool { return c.tierOfT().Segments == 0 })
		c.inSync("t")
		c.stop(1)
		expectSame(t, c.read("t", 0, starts[0]), sent[starts[0]:])
	})
}

func TestDisablingKeepsTheRemoteCopyOfACorruptLocalSegment(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "-2", "firn.remote.roll.ms": "2000"}))
		client, sent := c.client(), numbered("t", 0, 0, 60, 1000)
		for _, record := range sent {
			c.produce(client, record)
		}
		client.Close()
		c.awaitUploadOfT()
		c.configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.stop(1)
		secondBatch := 12 + int(binary.BigEndian.Uint32(c.logOf(1, "t", 0)[8:]))
		c.flipByteOfT(1, secondBatch+inFirstLength)
		c.begin(1)
		c.sleep(2 * time.Second)
		c.fetchAt(1, "", 1) // finds the corruption
		c.sleep(10 * time.Minute)
		if c.tierOfT().Segments == 0 {
			t.Fatal("the intact remote segments are deleted")
		}
		said := c.expectHealth(4, "logs_offline", "tier_disabling_waits", "single_replicas")
		if !strings.Contains(said, "a local segment of the leader is corrupt") {
			t.Errorf("health does not name the obstacle: %s", said)
		}
		c.configure(4, "t", "remote.storage.enable=true", "local.retention.ms=1000")
		c.sleep(10 * time.Minute)
		expectSame(t, c.readTo("t", 0, 0, 60), sent)
	})
}
