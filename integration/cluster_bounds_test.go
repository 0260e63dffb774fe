//go:build integration

package integration

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/records"
)

// While a broker is away, commands read the partitions of the others, and say what is wrong with its own.
func TestPartitionsOfOtherBrokersHaveTheirBorders(t *testing.T) {
	testbed.InCluster(t, 10, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, nil)
		away := c.Others(c.Controller())[0]
		lost := c.LedBy(away, "events")[0]
		c.Crash(machine.LoseNothing, away)
		c.Sleep(20 * time.Second)
		client := c.ClientOf(c.Controller())
		defer client.Close()
		bounds := testbed.Try(records.ListBounds(c.Ctx(), client, records.OffsetRange{}, kgo.ReadUncommitted(),
			[]string{"events"})).OrFail(t)
		for partition := range int32(3) {
			_, err := bounds.Of(c.Ctx(), "events", partition)
			if partition != lost && err != nil || partition == lost && !errors.Is(err, kerr.LeaderNotAvailable) {
				t.Errorf("partition %d, where %d is lost: %v", partition, lost, err)
			}
		}
	})
}
