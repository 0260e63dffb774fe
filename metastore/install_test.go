package metastore

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/peer"
)

// leaveBehind stops a leader with uncommitted entries. Its successor creates ten topics and compacts its log.
func (c *cluster) leaveBehind(tail int) (former, leader *member) {
	c.startEach(1, 2, 3)
	c.ready()
	c.voting(1, 2, 3)
	c.create(1, "first")
	former = c.ready()
	others := []kafka.BrokerID{former.id%3 + 1, (former.id+1)%3 + 1}
	for _, id := range others {
		c.cut(former.id, id)
	}
	for i := range tail {
		topics := []command.NewTopic{newTopic(fmt.Sprint("uncommitted", i), 1)}
		former.store.raft.Load().Apply(command.Encode(command.CreateTopics{Topics: topics}), 0)
	}
	time.Sleep(10 * time.Second)
	c.crash(former.id)
	leader = c.ready()
	for i := range 10 {
		c.create(leader.id, fmt.Sprint("committed", i))
	}
	running := leader.store.raft.Load()
	config := running.ReloadableConfig()
	config.TrailingLogs = 2
	if err := running.ReloadConfig(config); err != nil {
		c.t.Fatal(err)
	}
	if err := running.Snapshot().Error(); err != nil {
		c.t.Fatal(err)
	}
	c.create(leader.id, "last")
	time.Sleep(10 * time.Second)
	return former, leader
}

// startWithRestoreFault starts a node and calls fault once, when the node begins to restore a stored snapshot.
func (c *cluster) startWithRestoreFault(m *member, fault func() error) {
	var store atomic.Pointer[Store]
	var done atomic.Bool
	store.Store(c.start(m.id, func(o *Options) {
		closeState(c.t, m.db)
		m.db = openState(c.t, errorfs.Wrap(m.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if s := store.Load(); s != nil && op.Kind == errorfs.OpCreate && s.machine.restores.Load() > 0 && !done.Swap(true) {
				return fault()
			}
			return nil
		})))
		o.State = m.db
	}).store)
	time.Sleep(30 * time.Second)
	if !done.Load() {
		c.t.Fatal("the node has restored no snapshot")
	}
}

// losePowerDuringRestore leaves a node stopped, with the leader's snapshot and its own old log.
func (c *cluster) losePowerDuringRestore(m, leader *member) {
	var disk atomic.Pointer[vfs.MemFS]
	c.startWithRestoreFault(m, func() error {
		c.cut(m.id, leader.id)
		disk.Store(m.fs.CrashClone(vfs.CrashCloneCfg{}))
		return nil
	})
	c.crash(m.id)
	m.fs = disk.Load()
}

func TestAFollowerCatchesUpAfterAFailedRestore(t *testing.T) {
	for name, fault := range map[string]error{"ENOSPC": syscall.ENOSPC, "EMFILE": syscall.EMFILE} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				former, _ := c.leaveBehind(0)
				c.startWithRestoreFault(former, func() error { return fault })
				c.same("committed0", "last")
			})
		})
	}
}

func TestAFailedRestoreAppliesNoUncommittedEntries(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		former, _ := c.leaveBehind(30)
		c.startWithRestoreFault(former, func() error { return syscall.EMFILE })
		if _, found := former.store.Image().Topic("uncommitted0"); found {
			t.Error("the former leader has applied an uncommitted entry")
		}
		c.same("committed0", "last")
	})
}

func TestAFormerLeaderCatchesUpAfterASnapshotHasReplacedItsLongerLog(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		former, _ := c.leaveBehind(30)
		c.start(former.id)
		time.Sleep(30 * time.Second)
		if _, found := former.store.Image().Topic("last"); !found {
			t.Fatal("the former leader lacks the entries after the snapshot")
		}
		c.create(former.id, "later")
		c.stop(former.id)
		c.start(former.id)
		c.same("committed0", "last", "later")
	})
}

func TestAPowerLossDuringARestoreSpreadsNoUncommittedEntries(t *testing.T) {
	for _, tail := range []int{0, 5, 30} {
		t.Run(fmt.Sprint("tail", tail), func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				former, leader := c.leaveBehind(tail)
				c.losePowerDuringRestore(former, leader)
				c.start(former.id)
				c.same("committed0", "last")
				address := peer.DirectoryAddress(former.store.Directory())
				if err := c.ready().store.raft.Load().LeadershipTransferToServer(serverID(former.id), address).Error(); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
				c.start(4)
				c.same("committed0", "last")
				if _, found := c.nodes[4].store.Image().Topic("uncommitted0"); found {
					t.Error("the new node has applied an uncommitted entry")
				}
			})
		})
	}
}

func TestARecoveryIgnoresEntriesThatASnapshotHasReplaced(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		former, leader := c.leaveBehind(30)
		c.losePowerDuringRestore(former, leader)
		r, done := c.openRecovery(former.id, former.fs)
		defer done()
		snapshots, _ := r.store.snapshots.List()
		want := Position{Term: snapshots[0].Term, Index: snapshots[0].Index}
		if _, found := r.Image().Topic("uncommitted29"); found || r.End() != want {
			t.Errorf("the recovery ends at %v, want %v; has a replaced entry: %v", r.End(), want, found)
		}
	})
}
