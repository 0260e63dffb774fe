//go:build integration

package integration

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/records"
)

// While a broker is away, commands read the partitions of the others, and say what is wrong with its own.
func TestPartitionsOfOtherBrokersHaveTheirBorders(t *testing.T) {
	inCluster(t, 10, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("events", 3, nil)
		away := c.others(c.controller())[0]
		lost := c.ledBy(away, "events")[0]
		c.crash(loseNothing, away)
		c.sleep(20 * time.Second)
		client := c.clientOf(c.controller())
		defer client.Close()
		bounds := try(records.ListBounds(c.context(), client, records.OffsetRange{}, kgo.ReadUncommitted(),
			[]string{"events"})).orFail(t)
		for partition := range int32(3) {
			_, err := bounds.Of(c.context(), "events", partition)
			if partition != lost && err != nil || partition == lost && !errors.Is(err, kerr.LeaderNotAvailable) {
				t.Errorf("partition %d, where %d is lost: %v", partition, lost, err)
			}
		}
	})
}
