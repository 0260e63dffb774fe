//go:build integration

package integration

import (
	"path"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/vfs"
)

// A leader comes back without its records, so soon that nobody has missed it. The other replica leads, and the broker
// copies everything anew.
func TestALostReplicaIsCopiedAnew(t *testing.T) {
	logs := path.Join(dataDir, "log")
	for name, lose := range map[string]func(c *cluster, files *vfs.Mem){
		"all disks":         func(c *cluster, _ *vfs.Mem) { c.wipe(2) },
		"the log directory": func(c *cluster, files *vfs.Mem) { must(c.t, files.RemoveAll(logs)) },
		"the folder":        func(c *cluster, files *vfs.Mem) { must(c.t, files.RemoveAll(logs+"/t-0")) },
		"a segment": func(c *cluster, files *vfs.Mem) {
			must(c.t, vfs.WriteFileAtomic(files, logs+"/t-0/00000000000000000000.log", []byte("damaged")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, "1", func(c *cluster) {
				sent := c.batches("t", 0, 0, 100)
				c.sleep(3 * time.Second)
				c.crash(loseNothing, 2)
				lose(c, c.members[2].disks.Files)
				c.begin(2)
				c.sleep(10 * time.Second)
				c.awaitISR("t", 2, 3)
				c.stop(3)
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}

// A topic that is deleted while one of its brokers is down leaves nothing there for an operator to judge.
func TestATopicIsDeletedWhileABrokerIsDown(t *testing.T) {
	inPair(t, "1", func(c *cluster) {
		c.batches("t", 0, 0, 20)
		c.stop(3)
		try(c.admin().DeleteTopic(c.context(), "t")).orFail(t)
		c.begin(3)
		c.sleep(time.Second)
		for _, name := range try(c.members[3].disks.Files.List(path.Join(dataDir, "log"))).orFail(t) {
			if strings.HasPrefix(name, "t-0") {
				t.Errorf("%s is left", name)
			}
		}
	})
}

// The logs on a new disk are made side by side: until they are there, the broker follows no other change of the cluster.
func TestTheReplicasOfALostDiskBeginTogether(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		const partitions, sync = 16, 200 * time.Millisecond
		c.begin(1, 2, 3)
		c.createReplicated("t", partitions)
		c.stop(3)
		c.wipe(3)
		c.logSyncs = sync
		c.begin(3)
		begun := time.Now()
		c.inSync("t")
		if took := time.Since(begun); took >= partitions*sync {
			t.Errorf("%d empty replicas are in sync after %v", partitions, took)
		}
	})
}
