//go:build integration

package integration

import (
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/vfs"
)

// offlineReplica is a cluster whose broker 1 has the only replica of the tiered topic t.
type offlineReplica struct {
	*cluster
	sent  []*kgo.Record
	fault atomic.Pointer[func(vfs.Op) error]
}

func withOfflineReplica(t *testing.T, name string, settings []string, body func(c *offlineReplica)) {
	t.Run(name, func(t *testing.T) {
		besideUndoController(t, func(inner *cluster) {
			c := &offlineReplica{cluster: inner}
			c.members[1].settings = settings
			c.members[1].failFile = func(op vfs.Op) error {
				if fault := c.fault.Load(); fault != nil {
					return (*fault)(op)
				}
				return nil
			}
			c.restart(1)
			c.createOn([]int{1}, "t", tiered(nil))
			c.sent = c.batches("t", 0, 0, 50)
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
	producer := c.client(kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(5*time.Second))
	defer producer.Close()
	if producer.ProduceSync(c.context(), numbered("t", 0, 50, 1, 100)...).FirstErr() == nil {
		c.t.Fatal("the failed disk accepts a record")
	}
}

func (c *offlineReplica) failRenames() {
	c.failWhere(syscall.ENOSPC, func(op vfs.Op) bool {
		return op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, "/t-0")
	})
}

// recreate replaces t with a new topic while the fault lasts, and then ends the fault and writes to the new topic.
func (c *offlineReplica) recreate() []*kgo.Record {
	c.deleteTopic("t")
	c.createOn([]int{1}, "t", tiered(nil))
	c.sleep(2 * time.Second)
	c.fault.Store(nil)
	c.sleep(10 * time.Second)
	return c.batches("t", 0, 0, 10)
}

func (c *offlineReplica) expectBoth(recreated []*kgo.Record) {
	c.undoTopic("t", `{"as":"old"}`)
	c.expectWholeAgain("old", c.sent)
	c.expectWholeAgain("t", recreated)
}

func TestAnOfflineReplicaOfADeletedTopicUploadsItsLastRecords(t *testing.T) {
	withOfflineReplica(t, "its log could not be opened", nil, func(c *offlineReplica) {
		c.stop(1)
		c.failWhere(syscall.EACCES, isSegmentOfT)
		c.begin(1)
		c.expectBoth(c.recreate())
	})
	withOfflineReplica(t, "its directory cannot be renamed at startup", nil, func(c *offlineReplica) {
		c.failRenames()
		c.deleteTopic("t")
		c.restart(1)
		c.fault.Store(nil)
		c.undoTopic("t", "")
		c.expectWholeAgain("t", c.sent)
	})
	withOfflineReplica(t, "its directory cannot be renamed", nil, func(c *offlineReplica) {
		c.failRenames()
		c.expectBoth(c.recreate())
	})
	withOfflineReplica(t, "its log directory has failed", []string{twoDirectories}, func(c *offlineReplica) {
		c.failDirectory()
		c.failRenames()
		recreated := c.recreate()
		c.crash(loseAllUnsynced, 1)
		c.begin(1)
		c.expectBoth(recreated)
	})
}

func TestADroppedTopicLosesOnlyItsOwnOfflineLog(t *testing.T) {
	drop := func(c *offlineReplica) {
		if status, body := c.send(4, http.MethodPost, view.PathUndoDrop+"/t", ""); status != http.StatusOK {
			c.t.Fatal(status, body)
		}
		c.sleep(5 * time.Minute)
		c.crash(loseNothing, 1)
		c.begin(1)
	}
	withOfflineReplica(t, "its log directory has failed", []string{twoDirectories}, func(c *offlineReplica) {
		c.failDirectory()
		c.fault.Store(nil)
		c.deleteTopic("t")
		drop(c)
		c.within(5*time.Minute, "the log is gone", func() bool { return len(c.foldersNamed(1, "t")) == 0 })
	})
	withOfflineReplica(t, "its directory was removed", nil, func(c *offlineReplica) {
		must(c.t, c.members[1].disks.Files.RemoveAll(firstDirectory+"/t-0"))
		recreated := c.recreate()
		drop(c)
		c.expectWholeAgain("t", recreated)
	})
}

func TestARecreatedTopicDoesNotInheritSegmentsThatCouldNotBeDeleted(t *testing.T) {
	withOfflineReplica(t, "not tiered", nil, func(c *offlineReplica) {
		c.deleteTopic("t")
		c.createOn([]int{1}, "t", map[string]string{"remote.storage.enable": "false", "internal.segment.bytes": "5000"})
		c.batches("t", 0, 0, 200)
		c.failRenames()
		recreated := c.recreate()
		c.restart(1)
		c.expectWholeAgain("t", recreated)
	})
}
