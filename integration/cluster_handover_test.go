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
)

// A coordinator that stops hands its journal over, and follows it while requests are under way. What the next one lacks
// is cut then, and other records are committed at the same offsets.
func TestACoordinatorThatStopsAnswersOnlyWhatStays(t *testing.T) {
	inCluster(t, 1, 1, []string{"offsets.topic.num.partitions=1"}, func(c *cluster) {
		const journal, stops, next = "__consumer_offsets", 2, 3
		c.begin(1, stops, next)
		c.createReplicated("events", 1)
		must(c.t, commitOffset(c.context(), c.admin(), 1))
		for _, replicas := range [][]int32{{stops}, {stops, next, 1}} { // one leads, and the other comes after it
			c.moveReplicas(journal, 0, replicas...)
			c.awaitReplicas(journal, 0, replicas...)
		}
		c.inSync(journal)
		must(c.t, commitOffset(c.context(), c.admin(), 2))

		c.network.Cut(host(stops), host(next))
		var meanwhile sync.WaitGroup
		var answer error
		once := kadm.NewClient(c.clientOf(stops, kgo.RequestRetries(0)))
		meanwhile.Go(func() { answer = commitOffset(c.context(), once, 3) })
		c.sleep(10 * time.Millisecond)
		other := kadm.NewClient(c.clientOf(next))
		meanwhile.Go(func() {
			time.Sleep(100 * time.Millisecond)
			c.network.Disconnect(host(stops), host(next))
			c.network.Heal(host(stops), host(next))
			var offsets kadm.Offsets
			offsets.AddOffset("events", 0, 1, -1)
			if err := other.CommitAllOffsets(c.context(), "another", offsets); err != nil {
				c.t.Error(err)
			}
		})
		c.stop(stops)
		meanwhile.Wait()

		at, _ := try(c.admin().FetchOffsets(c.context(), "g")).orFail(c.t).Lookup("events", 0)
		if !errors.Is(answer, kerr.NotCoordinator) || at.At != 2 {
			c.t.Errorf("the commit of offset 3 is answered with %v, and %d is fetched", answer, at.At)
		}
	})
}
