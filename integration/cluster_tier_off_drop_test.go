//go:build integration

package integration

import (
	"encoding/binary"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

func TestADiskThatIsLostWhileTieredStorageIsDisabledDeletesNothingFromTheBucket(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		sent := disableTierWithALaggingReplica(c)
		c.Wipe(1)
		electTheLaggingReplica(c)
		c.Begin(1)
		c.Sleep(20 * time.Minute) // longer than the wait of hidden records
		if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
			t.Fatalf("the log starts at %d", start)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		testbed.ExpectEqual(t, "downloaded bytes", c.LocalBytesOfT(1)+c.LocalBytesOfT(2), 0)
		if said := c.ExpectHealth(4, "tier_disabling_waits"); !strings.Contains(said, "firn tier drop t") {
			t.Errorf("health says %s", said)
		}

		c.Configure(2, "t", "retention.ms=1000", "firn.undo.ms=0") // they expire as usual
		c.Within(30*time.Minute, "the remote segments are gone", func() bool { return c.TierOfT().Segments == 0 })
	})
}

func TestRecordsThatAreOnlyInTheBucketStayUntilTheOperatorDropsThem(t *testing.T) {
	for name, settings := range map[string][]string{
		"local retention is raised": {"local.retention.ms=-2"}, "the topic is compacted": {"cleanup.policy=compact"},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.WithHistory(t, []string{"local.retention.ms=1"}, func(c *testbed.Cluster, sent []*kgo.Record) {
				c.Sleep(5 * time.Second)
				if status, body := c.HTTP(4, http.MethodPost, view.PathTier+"/t/drop", ""); status != http.StatusConflict {
					t.Fatalf("while tiered storage is enabled, the route returns %d %s", status, body)
				}
				c.Configure(4, "t", append(settings, "remote.storage.enable=false", "remote.log.delete.on.disable=true")...)
				sent = append(sent, c.ProduceBatches("t", 0, 300, 10)...)
				want := []view.TierDropPartition{{From: 0, To: 300}}
				if listed := c.DropRemote("true"); !slices.Equal(listed, want) {
					t.Errorf("a dry run lists %+v", listed)
				}
				c.Sleep(3 * testbed.HiddenFor)
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
				c.ExpectHealth(4, "tier_disabling_waits")

				if dropped, again := c.DropRemote("false"), c.DropRemote("false"); !slices.Equal(dropped, want) || len(again) > 0 {
					t.Errorf("the route drops %+v, and then %+v", dropped, again)
				}
				testbed.ExpectEqual(t, "the end of the hidden records", c.TierOfT().Undo.ShownStart(0), 300)
				c.ExpectHealth(4)
				c.Within(4*testbed.HiddenFor, "the objects are deleted", func() bool { return len(c.Segments()) == 0 })
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent[300:])
			})
		})
	}
}

func TestDropKeepsRecordsThatAReplicaCanCopy(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "2"}))
		sent := c.ProduceBatches("t", 0, 0, 300)
		c.Sleep(30 * time.Second)
		c.Configure(1, "t", "local.retention.ms=-2")
		sent = append(sent, c.ProduceBatches("t", 0, 300, 300)...)
		c.Sleep(30 * time.Second)
		c.MoveReplicas("t", 0, 1, 3, 2)
		c.AwaitInSync("t")
		starts := localStarts(c)
		if starts[0] == 0 || starts[1] <= starts[0] {
			t.Fatalf("the local logs start at %v", starts)
		}
		disableTier(c)
		testbed.ExpectEqual(t, "the local log start offsets before the drop", localStarts(c), starts)
		if dropped := c.DropRemote("false"); !slices.Equal(dropped, []view.TierDropPartition{{To: starts[0]}}) {
			t.Fatalf("with local logs from %v on, the route drops %+v", starts, dropped)
		}
		c.Within(5*time.Minute, "the remote segments are gone", func() bool { return c.TierOfT().Segments == 0 })
		c.AwaitInSync("t")
		c.Stop(1)
		testbed.ExpectSame(t, c.Read("t", 0, starts[0]), sent[starts[0]:])
	})
}

func TestDisablingKeepsTheRemoteCopyOfACorruptLocalSegment(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "firn.remote.roll.ms": "2000"}))
		client, sent := c.Client(), testbed.Numbered("t", 0, 0, 60, 1000)
		for _, record := range sent {
			c.Produce(client, record)
		}
		client.Close()
		c.AwaitUploadOfT()
		c.Configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.Stop(1)
		secondBatch := 12 + int(binary.BigEndian.Uint32(c.LogOf(1, "t", 0)[8:]))
		c.FlipByteOfT(1, secondBatch+testbed.InFirstLength)
		c.Begin(1)
		c.Sleep(2 * time.Second)
		c.FetchAt(1, "", 1) // finds the corruption
		c.Sleep(10 * time.Minute)
		if c.TierOfT().Segments == 0 {
			t.Fatal("the intact remote segments are deleted")
		}
		said := c.ExpectHealth(4, "logs_offline", "tier_disabling_waits", "single_replicas")
		if !strings.Contains(said, "a local segment of the leader is corrupt") {
			t.Errorf("health does not name the obstacle: %s", said)
		}
		c.Configure(4, "t", "remote.storage.enable=true", "local.retention.ms=1000")
		c.Sleep(10 * time.Minute)
		testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 60), sent)
	})
}
