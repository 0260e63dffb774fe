package integration

import (
	"net/http"
	"testing"
	"time"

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
