//go:build integration

package integration

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

// replaceDisk gives a node that does not run empty disks. An operator has given the new log directory the identity of
// the old one, so that the node's partitions belong there.
func replaceDisk(c *testbed.Cluster, id int) {
	c.Helper()
	m, name := c.Members[id], path.Join(machine.DataDir, "log", "meta.properties")
	identity := testbed.Try(vfs.ReadFile(m.Disks.Files, name)).OrFail(c.T)
	c.Wipe(id)
	c.Must(m.Disks.Files.MkdirAll(path.Dir(name)))
	c.Must(vfs.WriteFileAtomic(m.Disks.Files, name, identity))
}

// The cleaner has been over what is remote of a topic. Then its leader loses its disks, and the next one, which begins
// with an empty log, writes nothing of that anew.
func TestANewLeaderGoesOnCleaningWhereTheOldOneWas(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("t", 1, testbed.Compacted(map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"}))
		client := c.Client()
		for i := range 400 {
			c.Produce(client, &kgo.Record{
				Topic: "t", Key: fmt.Append(nil, "key ", i%100), Value: fmt.Appendf(nil, "%d %s", i, strings.Repeat("x", 40)),
				Timestamp: time.Now(),
			})
		}
		client.Close()
		c.Sleep(10 * time.Minute)
		clean := c.Segments()
		leader := c.LeaderOf("t", 0)
		c.Crash(machine.LoseSome, leader)
		replaceDisk(c, leader)
		c.Begin(leader)
		c.Within(time.Minute, "the partition has a leader", func() bool { return c.LeaderOf("t", 0) == leader })
		c.Sleep(10 * time.Minute)
		var rewritten []string
		for _, key := range c.Segments() {
			if !slices.Contains(clean, key) {
				rewritten = append(rewritten, key)
			}
		}
		if len(rewritten) > 0 {
			t.Errorf("%d segments that were clean are written anew: %v", len(rewritten), rewritten)
		}
	})
}
