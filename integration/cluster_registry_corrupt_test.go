//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestNoSchemaIDOfACorruptCheckpointIsAssignedAgain(t *testing.T) {
	for _, how := range []string{"restore", "recovery"} {
		t.Run(how, func(t *testing.T) {
			withRegistry(t, func(c *cluster) {
				c.registersAs(1, "first", 1)
				c.stop(3)
				c.sleep(time.Minute)
				prefix := c.inspect(1).Image().ClusterID.Hex() + "/meta/ckpt/"
				older := c.objects(prefix)
				must(c.t, c.registryAt(1).SetMode(c.context(), sr.ModeImport, "far")[0].Err)
				try(c.registryAt(1).RegisterSchema(c.context(), "far", namedSchema("far"), 15_000, 1)).orFail(c.t)
				c.breakBucket(new(objectstore.Refuse()))
				c.registersAs(1, "lost", 15_001)
				c.crash(loseAllUnsynced, 1, 2)
				c.wipe(1, 2)
				c.breakBucket(nil)
				for _, key := range c.objects(prefix) {
					if !slices.Contains(older, key) {
						(&erasing{cluster: c}).putObject(key, []byte("corrupt"))
					}
				}
				if how == "restore" {
					c.wipe(3)
					c.restore(1, firn.RestoreOptions{})
				} else {
					try(c.recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).orFail(c.t)
				}
				c.begin(3, 1, 2)
				c.sleep(time.Minute)
				if id := try(c.tryRegister(3, "next")).orFail(c.t); id <= 15_001 {
					c.t.Errorf("the next schema has id %d", id)
				}
			})
		})
	}
}
