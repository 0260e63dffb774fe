//go:build integration

package integration

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
)

func TestIfAllBrokersAreSlowAtLevel1TheLeaderIsReady(t *testing.T) {
	inSickCluster(t, command.Level1, func(c *cluster) {
		c.ledOn(1)
		load := c.load("t")
		for id := 1; id <= 3; id++ {
			c.slow(id, 7*time.Second)
			defer c.slow(id, 0)
		}
		load.keepsWriting(c, 40*time.Second)
		for id := 1; id <= 3; id++ {
			status, body := c.get(id, "/readyz")
			t.Logf("node %d: %d %s", id, status, body)
		}
		c.expectReadyz(int(c.operator(1).describe("t").Partitions[0].Leader), "", http.StatusOK, "ready")
	})
}

func TestIfAllMetadataDisksHangAtLevel1TheBrokersAreReady(t *testing.T) {
	inSickCluster(t, command.Level1, func(c *cluster) {
		c.ledOn(1)
		for id := 1; id <= 3; id++ {
			c.members[id].hung.set(false, true)
		}
		c.sleep(time.Minute)
		for id := 1; id <= 3; id++ {
			c.expectReadyz(id, "", http.StatusOK, "ready")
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
	if free, found := v.free.Load(strings.TrimPrefix(dir, dataDir+"/")); found {
		space.FreeBytes = free.(int64)
	}
	return space, err
}

// startOnVolumes starts a node whose log and metadata directories are on separate volumes.
func (c *cluster) startOnVolumes(id int) *volumes {
	m := c.member(id)
	c.network.PowerOn(host(id))
	ctx, cancel := context.WithCancel(context.Background())
	run := &nodeRun{started: make(chan struct{}), giveUp: cancel, says: c.says}
	m.run = run
	config, dependencies := c.config(m), c.dependencies(m)
	v := &volumes{FS: dependencies.FS}
	dependencies.FS = v
	go func() {
		defer close(run.started)
		run.node, run.err = firn.Start(ctx, config, dependencies)
	}()
	return v
}

const reserveOf8MiB = "firn.log.dirs.reserve.bytes=8388608"

func TestANodeReturnsWhenTheDiskThatWasFullHasSpace(t *testing.T) {
	inCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *cluster) {
		c.start(1, 2)
		v := c.startOnVolumes(3)
		v.free.Store("metadata", int64(9<<20+1<<19)) // above the reserve, and never full
		c.ready()
		c.ledOn(1)
		c.sleep(time.Minute)
		c.expectReadyz(3, "", http.StatusOK, "ready")
		v.free.Store("log", int64(1<<20))
		c.sleep(5 * time.Second)
		c.expectReadyz(3, "", http.StatusServiceUnavailable, "full")
		v.free.Store("log", int64(1<<40))
		c.sleep(5 * time.Minute)
		c.expectReadyz(3, "", http.StatusOK, "ready")
		if isr := c.partition("t").ISR; len(isr) != 3 {
			t.Errorf("the ISR is %v", isr)
		}
	})
}

// electionsIn counts the elections of the metadata quorum within some time, as a broker sees them.
func (c *cluster) electionsIn(lasts time.Duration, broker int) int32 {
	before := c.quorum(broker).LeaderEpoch
	c.sleep(lasts)
	return c.quorum(broker).LeaderEpoch - before
}

func TestDedicatedControllersIgnoreTheSpaceOfLogDirectories(t *testing.T) {
	inCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *cluster) {
		c.controllersOnly([]int{1, 2, 3}, 4)
		for id := 1; id <= 3; id++ {
			c.startOnVolumes(id).free.Store("log", int64(6<<20))
		}
		c.begin(4)
		c.ready()
		c.sleep(20 * time.Second)
		if n := c.electionsIn(5*time.Minute, 4); n > 0 {
			t.Errorf("%d elections in five minutes", n)
		}
		for id := 1; id <= 3; id++ {
			c.expectReadyz(id, "", http.StatusOK, "ready")
		}
	})
}

func TestVotersThatAreAllFullKeepTheirLeader(t *testing.T) {
	for name, level := range map[string]int16{"level 1": command.Level1, "level 2": command.Level2} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *cluster) {
				c.beginAt(level, 1, 2, 3)
				c.sleep(5 * time.Second)
				for id := 1; id <= 3; id++ {
					c.members[id].disks.Files.SetFreeBytes(6 << 20)
				}
				c.sleep(20 * time.Second)
				if n := c.electionsIn(5*time.Minute, 1); n > 0 {
					t.Errorf("%d elections in five minutes", n)
				}
			})
		})
	}
}

func TestTheOnlyHealthyVoterBecomesTheControllerAtLevel1(t *testing.T) {
	inCluster(t, 1, 3, []string{reserveOf8MiB}, func(c *cluster) {
		c.beginAt(command.Level1, 1, 2, 3)
		c.sleep(5 * time.Second)
		first := c.controller()
		next := first%3 + 1
		healthy := next%3 + 1
		c.members[next].disks.Files.SetFreeBytes(6 << 20)
		c.members[first].disks.Files.SetFreeBytes(6 << 20)
		c.sleep(20 * time.Second)
		if leader := c.controllerOf(healthy); leader != healthy {
			t.Errorf("node %d is the controller, and only node %d is healthy", leader, healthy)
		}
	})
}

func TestTheLastBrokerOfAClusterRecoversFromSickness(t *testing.T) {
	inCluster(t, 1, 1, []string{reserveOf8MiB}, func(c *cluster) {
		c.begin(1, 2)
		c.createOn([]int{1}, "t", nil)
		c.members[1].disks.Files.SetFreeBytes(6 << 20)
		c.sleep(5 * time.Second)
		c.stop(2)
		o := c.operator(1)
		defer o.client.Close()
		unregister := kmsg.NewPtrUnregisterBrokerRequest()
		unregister.BrokerID = 2
		must(t, kerr.ErrorForCode(try(ask[*kmsg.UnregisterBrokerResponse](o, unregister)).orFail(t).ErrorCode))
		c.members[1].disks.Files.SetFreeBytes(1 << 40)
		c.sleep(5 * time.Minute)
		c.batches("t", 0, 0, 3)
		c.expectReadyz(1, "", http.StatusOK, "ready")
		if found := c.findings(1); strings.Contains(found, "nodes_disk_full") {
			t.Errorf("health says: %s", found)
		}
	})
}

func TestASingleNodeIsInSyncAfterEveryStart(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.expectReadyz(1, "?replicas=in-sync", http.StatusOK, "ready")
		c.createOn([]int{1}, "t", nil)
		c.batches("t", 0, 0, 3)
		c.restart(1)
		c.expectReadyz(1, "?replicas=in-sync", http.StatusOK, "ready")
		c.crash(loseAllUnsynced, 1)
		c.begin(1)
		c.expectReadyz(1, "?replicas=in-sync", http.StatusOK, "ready")
		c.expectHealth(1)
	})
}

func TestIdleBrokersWithoutControllersStayReady(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.controllersOnly([]int{1}, 2, 3, 4)
		c.begin(1, 2, 3, 4)
		c.createOn([]int{2, 3, 4}, "t", nil)
		c.sleep(time.Second)
		c.crash(loseAllUnsynced, 1)
		c.sleep(3 * time.Minute)
		for id := 2; id <= 4; id++ {
			c.expectReadyz(id, "", http.StatusOK, "ready")
		}
		must(t, c.dialBroker(2).produce("t"))
	})
}

// A broker that has handed over while it was sick must not wait for a controller to be ready again.
func TestABrokerWhoseDiskRecoversWithoutAControllerIsReady(t *testing.T) {
	inCluster(t, 1, 1, []string{reserveOf8MiB}, func(c *cluster) {
		c.controllersOnly([]int{1}, 2, 3)
		c.begin(1, 2, 3)
		c.createOn([]int{2}, "t", nil)
		c.members[2].disks.Files.SetFreeBytes(6 << 20)
		c.sleep(5 * time.Second)
		c.crash(loseAllUnsynced, 1)
		c.members[2].disks.Files.SetFreeBytes(1 << 40)
		c.sleep(time.Minute)
		must(t, c.dialBroker(2).produce("t"))
		c.expectReadyz(2, "", http.StatusOK, "ready")
	})
}
