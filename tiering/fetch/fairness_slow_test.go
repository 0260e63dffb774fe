//go:build integration

package fetch

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestLargeBatchIsNotStarvedByACachedPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic, r := newWideTopic(), newRemote(t)
		topic.addPartition(t, slices.Repeat([]int{600_000}, 60))
		topic.addPartition(t, []int{5 * mib})
		r.delay = 30 * time.Millisecond
		reader, ctx := topic.reader(r, 16*mib, r.cached(newDisk(), 64*mib)), connection(t)
		c := topic.poller(t, reader)
		for range 3 { // the disk cache keeps what is downloaded again
			for c.offsets[0] < topic.end(0) {
				must(t, c.fetch(ctx, fetchWait, 0))
			}
			c.offsets[0] = 0
		}
		for c.offsets[0] < topic.end(0) {
			must(t, c.fetch(ctx, fetchWait, 1, 0))
			time.Sleep(500 * time.Millisecond)
		}
		if c.offsets[1] == 0 {
			t.Error("the first partition of the request got nothing in 60 fetches and 30 s")
		}
	})
}

func TestLargeBatchThatWaitsForASlowConsumerDoesNotStopOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic, r := newWideTopic(), newRemote(t)
		topic.addPartition(t, slices.Repeat([]int{600_000}, 30))
		topic.addPartition(t, []int{30_000_000})
		topic.addPartition(t, []int{1000})
		r.delay = 30 * time.Millisecond
		reader := topic.reader(r, 32*mib)
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() { topic.poller(t, reader).longestWait(connection(t), 0, 3*time.Second) })
		time.Sleep(10 * time.Second)
		others.Go(func() { topic.poller(t, reader).longestWait(connection(t), 1, 0) })
		time.Sleep(time.Second)
		if waited := topic.poller(t, reader).longestWait(connection(t), 2, 0); waited > 2*time.Second {
			t.Errorf("a read of 1 KB waits %v while the store is idle", waited)
		}
	})
}

func TestLargeBatchKeepsItsPlaceInTheQueueForResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic := newWideTopic()
		topic.addPartition(t, []int{6 * mib})
		topic.addPartition(t, []int{9 * mib})
		reader := topic.reader(newRemote(t), 32*mib)
		var clients sync.WaitGroup
		defer clients.Wait()
		for range 5 {
			clients.Go(func() {
				for range 12 {
					holdResponse(t, reader, 0, 4_999_700*time.Microsecond) // never ends together with a fetch
				}
			})
			time.Sleep(1010 * time.Millisecond)
		}
		if waited := topic.poller(t, reader).longestWait(connection(t), 1, 0); waited > 15*time.Second {
			t.Errorf("the batch waits %v, although no response stays longer than 5 s", waited)
		}
	})
}
