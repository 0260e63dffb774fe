//go:build integration

package integration

import (
	"path"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

// A leader comes back without its records, so soon that nobody has missed it. The other replica leads, and the broker
// copies everything anew.
func TestALostReplicaIsCopiedAnew(t *testing.T) {
	logs := path.Join(machine.DataDir, "log")
	for name, lose := range map[string]func(c *testbed.Cluster, files *vfs.Mem){
		"all disks":         func(c *testbed.Cluster, _ *vfs.Mem) { c.Wipe(2) },
		"the log directory": func(c *testbed.Cluster, files *vfs.Mem) { c.Must(files.RemoveAll(logs)) },
		"the folder":        func(c *testbed.Cluster, files *vfs.Mem) { c.Must(files.RemoveAll(logs + "/t-0")) },
		"a segment": func(c *testbed.Cluster, files *vfs.Mem) {
			c.Must(vfs.WriteFileAtomic(files, logs+"/t-0/00000000000000000000.log", []byte("damaged")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *testbed.Cluster) {
				sent := c.ProduceBatches("t", 0, 0, 100)
				c.Sleep(3 * time.Second)
				c.Crash(machine.LoseNothing, 2)
				lose(c, c.Members[2].Disks.Files)
				c.Begin(2)
				c.Sleep(10 * time.Second)
				c.AwaitISR("t", 2, 3)
				c.Stop(3)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// A topic that is deleted while one of its brokers is down leaves nothing there for an operator to judge.
func TestATopicIsDeletedWhileABrokerIsDown(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(3)
		testbed.Try(c.Admin().DeleteTopic(c.Ctx(), "t")).OrFail(t)
		c.Begin(3)
		c.Sleep(time.Second)
		for _, name := range testbed.Try(c.Members[3].Disks.Files.List(path.Join(machine.DataDir, "log"))).OrFail(t) {
			if strings.HasPrefix(name, "t-0") {
				t.Errorf("%s is left", name)
			}
		}
	})
}

// The logs on a new disk are made side by side: until they are there, the broker follows no other change of the cluster.
func TestTheReplicasOfALostDiskBeginTogether(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		const partitions, sync = 16, 200 * time.Millisecond
		c.Begin(1, 2, 3)
		createReplicated(c, "t", partitions)
		c.Stop(3)
		c.Wipe(3)
		c.LogSyncs = sync
		c.Begin(3)
		begun := time.Now()
		c.AwaitInSync("t")
		if took := time.Since(begun); took >= partitions*sync {
			t.Errorf("%d empty replicas are in sync after %v", partitions, took)
		}
	})
}
