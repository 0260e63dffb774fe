//go:build integration

package replication

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

func TestReadinessOfLeaderWhenAllBrokersAreSlow(t *testing.T) {
	testbed.WithHangingDisksInRacks(t, func(c *testbed.Cluster) {
		ledOn(c, 1)
		load := c.NewLoad()
		for id := 1; id <= 3; id++ {
			c.SlowSyncs(id, 7*time.Second)
			defer c.SlowSyncs(id, 0)
		}
		load.KeepsWriting(c, 40*time.Second)
		for id := 1; id <= 3; id++ {
			status, body := c.Get(id, "/readyz")
			t.Logf("node %d: %d %s", id, status, body)
		}
		expectReadyz(c, int(c.Operator(1).Describe("t").Partitions[0].Leader), "", http.StatusOK, "ready")
	})
}

func TestReadinessWhenAllMetadataDisksHang(t *testing.T) {
	testbed.WithHangingDisks(t, func(c *testbed.Cluster) {
		ledOn(c, 1)
		for id := 1; id <= 3; id++ {
			c.Members[id].Hung.Set(false, true)
		}
		c.Sleep(time.Minute)
		for id := 1; id <= 3; id++ {
			expectReadyz(c, id, "", http.StatusOK, "ready")
		}
	})
}

// volumes reports a free space of its own for some directories, by the end of their paths.
type volumes struct {
	vfs.FS
	free sync.Map
}

func (v *volumes) Space(dir string) (vfs.Space, error) {
	space, err := v.FS.Space(dir)
	if free, found := v.free.Load(strings.TrimPrefix(dir, machine.DataDir+"/")); found {
		space.FreeBytes = free.(int64)
	}
	return space, err
}

// startOnVolumes starts a node whose log and metadata directories are on separate volumes.
func startOnVolumes(c *testbed.Cluster, id int) *volumes {
	m, v := c.Member(id), &volumes{}
	equip := m.Equip
	m.Equip = func(d *firn.Dependencies) {
		equip(d)
		v.FS, d.FS = d.FS, v
	}
	c.Start(id)
	m.Equip = equip
	return v
}

const reserveOf8MiB = "firn.log.dirs.reserve.bytes=8388608"

func TestReadinessReturnsWhenFullDiskHasSpace(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *testbed.Cluster) {
		c.Start(1, 2)
		v := startOnVolumes(c, 3)
		v.free.Store("metadata", int64(9<<20+1<<19)) // above the reserve, and never full
		c.Ready()
		ledOn(c, 1)
		c.Sleep(time.Minute)
		expectReadyz(c, 3, "", http.StatusOK, "ready")
		v.free.Store("log", int64(1<<20))
		c.Sleep(5 * time.Second)
		expectReadyz(c, 3, "", http.StatusServiceUnavailable, "full")
		v.free.Store("log", int64(1<<40))
		c.Sleep(5 * time.Minute)
		expectReadyz(c, 3, "", http.StatusOK, "ready")
		if isr := c.Partition("t").ISR; len(isr) != 3 {
			t.Errorf("the ISR is %v", isr)
		}
	})
}

// electionsIn counts the elections of the metadata quorum within some time, as a broker sees them.
func electionsIn(c *testbed.Cluster, lasts time.Duration, broker int) int32 {
	before := c.Quorum(broker).LeaderEpoch
	c.Sleep(lasts)
	return c.Quorum(broker).LeaderEpoch - before
}

func TestReadinessOfDedicatedControllerIgnoresLogDirectories(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1, 2, 3}, 4)
		for id := 1; id <= 3; id++ {
			startOnVolumes(c, id).free.Store("log", int64(6<<20))
		}
		c.Begin(4)
		c.Ready()
		c.Sleep(20 * time.Second)
		if n := electionsIn(c, 5*time.Minute, 4); n > 0 {
			t.Errorf("%d elections in five minutes", n)
		}
		for id := 1; id <= 3; id++ {
			expectReadyz(c, id, "", http.StatusOK, "ready")
		}
	})
}

func TestReadinessOfLastBrokerRecovers(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{reserveOf8MiB}, func(c *testbed.Cluster) {
		c.Begin(1, 2)
		c.CreateOn([]int{1}, "t", nil)
		c.Members[1].Disks.Files.SetFreeBytes(6 << 20)
		c.Sleep(5 * time.Second)
		c.Stop(2)
		o := c.Operator(1)
		defer o.Client.Close()
		unregister := kmsg.NewPtrUnregisterBrokerRequest()
		unregister.BrokerID = 2
		testbed.Must(t, kerr.ErrorForCode(testbed.Try(testbed.Ask[*kmsg.UnregisterBrokerResponse](o, unregister)).OrFail(t).ErrorCode))
		c.Members[1].Disks.Files.SetFreeBytes(1 << 40)
		c.Sleep(5 * time.Minute)
		c.ProduceBatches("t", 0, 0, 3)
		expectReadyz(c, 1, "", http.StatusOK, "ready")
		if found := c.Findings(1); strings.Contains(found, "nodes_disk_full") {
			t.Errorf("health says: %s", found)
		}
	})
}

func TestReadinessOfSingleNodeAfterEveryStart(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		expectReadyz(c, 1, "?replicas=in-sync", http.StatusOK, "ready")
		c.CreateOn([]int{1}, "t", nil)
		c.ProduceBatches("t", 0, 0, 3)
		c.Restart(1)
		expectReadyz(c, 1, "?replicas=in-sync", http.StatusOK, "ready")
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Begin(1)
		expectReadyz(c, 1, "?replicas=in-sync", http.StatusOK, "ready")
		c.ExpectHealth(1)
	})
}

func TestReadinessOfIdleBrokersWithoutControllers(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3, 4)
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{2, 3, 4}, "t", nil)
		c.Sleep(time.Second)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Sleep(3 * time.Minute)
		for id := 2; id <= 4; id++ {
			expectReadyz(c, id, "", http.StatusOK, "ready")
		}
		testbed.Must(t, c.DialBroker(2).Produce("t"))
	})
}

// A broker that has handed over while it was sick must not wait for a controller to be ready again.
func TestReadinessReturnsWhenDiskRecoversWithoutController(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{reserveOf8MiB}, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3)
		c.Begin(1, 2, 3)
		c.CreateOn([]int{2}, "t", nil)
		c.Members[2].Disks.Files.SetFreeBytes(6 << 20)
		c.Sleep(5 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Members[2].Disks.Files.SetFreeBytes(1 << 40)
		c.Sleep(time.Minute)
		testbed.Must(t, c.DialBroker(2).Produce("t"))
		expectReadyz(c, 2, "", http.StatusOK, "ready")
	})
}

func TestReadinessWaitsOnceForISR(t *testing.T) {
	const inSync = "?replicas=in-sync"
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		ledOn(c, 2)
		c.Stop(3)
		c.ProduceBatches("t", 0, 0, 10)
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.Begin(3)
		c.Sleep(time.Minute)
		expectReadyz(c, 3, "", http.StatusOK, "ready")
		expectReadyz(c, 3, inSync, http.StatusServiceUnavailable, "1 of its replicas")
		expectReadyz(c, 3, "?replicas=all", http.StatusBadRequest, "in-sync")
		c.Heal()
		c.AwaitInSync("t")
		expectReadyz(c, 3, inSync, http.StatusOK, "ready")
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.ProduceBatches("t", 0, 10, 10)
		c.AwaitISR("t", 1, 2)
		expectReadyz(c, 3, inSync, http.StatusOK, "ready")
	})
}
