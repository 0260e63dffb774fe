//go:build integration

package metastore

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// The founder dies, and one or both of the others are wiped.
func TestTheFounderDies(t *testing.T) {
	for _, wiped := range [][]kafka.BrokerID{{3}, {2, 3}} {
		for _, after := range []int{0, 10, 50, 200, 400, 600, 800, 2000} {
			t.Run(fmt.Sprint(wiped, " after ", after, " ms"), func(t *testing.T) {
				inCluster(t, 3, func(t *testing.T, c *cluster) {
					c.startEach(1, 2, 3)
					time.Sleep(time.Duration(after) * time.Millisecond)
					synctest.Wait() // the votes must not change between the count and the crash
					votes := c.votes(1)
					c.crash(1)
					for _, id := range wiped {
						c.crash(id)
						c.wipe(id)
						c.start(id)
					}
					c.start(1)
					if votes == 3 && len(wiped) == 2 {
						c.waits(1) // a majority has forgotten everything
						return
					}
					c.ready()
					c.voting(1, 2, 3)
					c.create(2, "new")
					c.same("new")
				})
			})
		}
	}
}
