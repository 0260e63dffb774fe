//go:build integration

package undo

import (
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

// offlineReplica is a cluster whose broker 1 has the only replica of the tiered topic t.
type offlineReplica struct {
	*testbed.Cluster
	sent  []*kgo.Record
	fault atomic.Pointer[func(vfs.Op) error]
}

func withOfflineReplica(t *testing.T, name string, settings []string, body func(c *offlineReplica)) {
	t.Run(name, func(t *testing.T) {
		testbed.BesideUndoController(t, func(inner *testbed.Cluster) {
			c := &offlineReplica{Cluster: inner}
			c.Members[1].Settings = settings
			c.Members[1].FailFile = func(op vfs.Op) error {
				if fault := c.fault.Load(); fault != nil {
					return (*fault)(op)
				}
				return nil
			}
			c.Restart(1)
			c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
			c.sent = c.ProduceBatches("t", 0, 0, 50)
			body(c)
		})
	})
}

func (c *offlineReplica) failWhere(err error, match func(vfs.Op) bool) {
	fault := func(op vfs.Op) error {
		if match(op) {
			return err
		}
		return nil
	}
	c.fault.Store(&fault)
}

func isSegmentOfT(op vfs.Op) bool {
	return strings.Contains(op.Name, "/t-0") && strings.HasSuffix(op.Name, ".log")
}

func (c *offlineReplica) failDirectory() {
	c.failWhere(syscall.EIO, isSegmentOfT)
	producer := c.Client(kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(5*time.Second))
	defer producer.Close()
	if producer.ProduceSync(c.Ctx(), testbed.Numbered("t", 0, 50, 1, 100)...).FirstErr() == nil {
		c.Fatal("the failed disk accepts a record")
	}
}

func (c *offlineReplica) failRenames() {
	c.failWhere(syscall.ENOSPC, func(op vfs.Op) bool {
		return op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, "/t-0")
	})
}

// recreate replaces t with a new topic while the fault lasts, and then ends the fault and writes to the new topic.
func (c *offlineReplica) recreate() []*kgo.Record {
	c.DeleteTopic("t")
	c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
	c.Sleep(2 * time.Second)
	c.fault.Store(nil)
	c.Sleep(10 * time.Second)
	return c.ProduceBatches("t", 0, 0, 10)
}

func (c *offlineReplica) expectBoth(recreated []*kgo.Record) {
	c.UndoTopic("t", `{"as":"old"}`)
	expectWholeAgain(c.Cluster, "old", c.sent)
	expectWholeAgain(c.Cluster, "t", recreated)
}

// Undo of a topic and offline log, failed log directory: the last records are uploaded once the log can be read; a
// failed directory needs a restart.
func TestAnOfflineReplicaOfADeletedTopicUploadsItsLastRecords(t *testing.T) {
	withOfflineReplica(t, "its log could not be opened", nil, func(c *offlineReplica) {
		c.Stop(1)
		c.failWhere(syscall.EACCES, isSegmentOfT)
		c.Begin(1)
		c.expectBoth(c.recreate())
	})
	withOfflineReplica(t, "its directory cannot be renamed at startup", nil, func(c *offlineReplica) {
		c.failRenames()
		c.DeleteTopic("t")
		c.Restart(1)
		c.fault.Store(nil)
		c.UndoTopic("t", "")
		expectWholeAgain(c.Cluster, "t", c.sent)
	})
	withOfflineReplica(t, "its directory cannot be renamed", nil, func(c *offlineReplica) {
		c.failRenames()
		c.expectBoth(c.recreate())
	})
	withOfflineReplica(t, "its log directory has failed", []string{testbed.TwoDirectories}, func(c *offlineReplica) {
		c.failDirectory()
		c.failRenames()
		recreated := c.recreate()
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Begin(1)
		c.expectBoth(recreated)
	})
}

//suite:compat
func TestADroppedTopicLosesOnlyItsOwnOfflineLog(t *testing.T) {
	drop := func(c *offlineReplica) {
		if status, body := c.HTTP(4, http.MethodPost, view.PathUndoDrop+"/t", ""); status != http.StatusOK {
			c.Fatal(status, body)
		}
		c.Sleep(5 * time.Minute)
		c.Crash(machine.LoseNothing, 1)
		c.Begin(1)
	}
	withOfflineReplica(t, "its log directory has failed", []string{testbed.TwoDirectories}, func(c *offlineReplica) {
		c.failDirectory()
		c.fault.Store(nil)
		c.DeleteTopic("t")
		drop(c)
		c.Within(5*time.Minute, "the log is gone", func() bool { return len(c.FoldersNamed(1, "t")) == 0 })
	})
	withOfflineReplica(t, "its directory was removed", nil, func(c *offlineReplica) {
		c.Must(c.Members[1].Disks.Files.RemoveAll(testbed.FirstDirectory + "/t-0"))
		recreated := c.recreate()
		drop(c)
		expectWholeAgain(c.Cluster, "t", recreated)
	})
}

// Recreated topic and old directory that cannot be renamed: the new replica stays offline until the rename succeeds. An
// old log that no undo needs becomes -stray.
func TestARecreatedTopicDoesNotInheritSegmentsThatCouldNotBeDeleted(t *testing.T) {
	withOfflineReplica(t, "not tiered", nil, func(c *offlineReplica) {
		c.DeleteTopic("t")
		c.CreateOn([]int{1}, "t", map[string]string{"remote.storage.enable": "false", "internal.segment.bytes": "5000"})
		c.ProduceBatches("t", 0, 0, 200)
		c.failRenames()
		recreated := c.recreate()
		c.Restart(1)
		expectWholeAgain(c.Cluster, "t", recreated)
	})
}
