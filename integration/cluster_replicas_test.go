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

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

// replaceDisk gives a node that does not run empty disks. An operator has given the new log directory the identity of
// the old one, so that the node's partitions belong there.
func (c *cluster) replaceDisk(id int) {
	c.t.Helper()
	m, name := c.members[id], path.Join(dataDir, "log", "meta.properties")
	identity := try(vfs.ReadFile(m.disks.Files, name)).orFail(c.t)
	c.wipe(id)
	must(c.t, m.disks.Files.MkdirAll(path.Dir(name)))
	must(c.t, vfs.WriteFileAtomic(m.disks.Files, name, identity))
}

// segments are the keys of all segments in the bucket, in order.
func (c *cluster) segments() []string {
	c.t.Helper()
	var keys []string
	must(c.t, c.bucket.List(c.context(), "", "", func(info objectstore.ObjectInfo) error {
		if strings.HasSuffix(info.Key, ".seg") {
			keys = append(keys, info.Key)
		}
		return nil
	}))
	return keys
}

// The cleaner has been over what is remote of a topic. Then its leader loses its disks, and the next one, which begins
// with an empty log, writes nothing of that anew.
func TestANewLeaderGoesOnCleaningWhereTheOldOneWas(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("t", 1, compacted(map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"}))
		client := c.client()
		for i := range 400 {
			c.produce(client, &kgo.Record{
				Topic: "t", Key: fmt.Append(nil, "key ", i%100), Value: fmt.Appendf(nil, "%d %s", i, strings.Repeat("x", 40)),
				Timestamp: time.Now(),
			})
		}
		client.Close()
		c.sleep(10 * time.Minute)
		clean := c.segments()
		leader := c.leaderOf("t", 0)
		c.crash(loseSome, leader)
		c.replaceDisk(leader)
		c.begin(leader)
		c.within(time.Minute, "the partition has a leader", func() bool { return c.leaderOf("t", 0) == leader })
		c.sleep(10 * time.Minute)
		var rewritten []string
		for _, key := range c.segments() {
			if !slices.Contains(clean, key) {
				rewritten = append(rewritten, key)
			}
		}
		if len(rewritten) > 0 {
			t.Errorf("%d segments that were clean are written anew: %v", len(rewritten), rewritten)
		}
	})
}
