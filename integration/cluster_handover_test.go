//go:build integration

package integration

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

// A coordinator that stops hands its journal over, and follows it while requests are under way. What the next one lacks
// is cut then, and other records are committed at the same offsets.
func TestACoordinatorThatStopsAnswersOnlyWhatStays(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"offsets.topic.num.partitions=1"}, func(c *testbed.Cluster) {
		const journal, stops, next = "__consumer_offsets", 2, 3
		c.Begin(1, stops, next)
		createReplicated(c, "events", 1)
		c.Must(commitOffset(c.Ctx(), c.Admin(), 1))
		for _, replicas := range [][]int32{{stops}, {stops, next, 1}} { // one leads, and the other comes after it
			c.MoveReplicas(journal, 0, replicas...)
			c.AwaitReplicas(journal, 0, replicas...)
		}
		c.AwaitInSync(journal)
		c.Must(commitOffset(c.Ctx(), c.Admin(), 2))

		c.Network.Cut(testbed.HostName(stops), testbed.HostName(next))
		var meanwhile sync.WaitGroup
		var answer error
		once := kadm.NewClient(c.ClientOf(stops, kgo.RequestRetries(0)))
		meanwhile.Go(func() { answer = commitOffset(c.Ctx(), once, 3) })
		c.Sleep(10 * time.Millisecond)
		other := kadm.NewClient(c.ClientOf(next))
		meanwhile.Go(func() {
			time.Sleep(100 * time.Millisecond)
			c.Network.Disconnect(testbed.HostName(stops), testbed.HostName(next))
			c.Network.Heal(testbed.HostName(stops), testbed.HostName(next))
			var offsets kadm.Offsets
			offsets.AddOffset("events", 0, 1, -1)
			if err := other.CommitAllOffsets(c.Ctx(), "another", offsets); err != nil {
				c.Error(err)
			}
		})
		c.Stop(stops)
		meanwhile.Wait()

		at, _ := testbed.Try(c.Admin().FetchOffsets(c.Ctx(), "g")).OrFail(c.T).Lookup("events", 0)
		if !errors.Is(answer, kerr.NotCoordinator) || at.At != 2 {
			c.Errorf("the commit of offset 3 is answered with %v, and %d is fetched", answer, at.At)
		}
	})
}
