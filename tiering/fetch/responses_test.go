package fetch

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/storage"
)

// A fetch that has local records responds as soon as no remote read has room in it: see replica.Fetch.closeRoom.
func TestPartitionBesideLocalRecordsIsNotStarvedOfMemoryForResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic := newWideTopic()
		topic.addPartition(t, []int{6 * mib})
		topic.addPartition(t, slices.Repeat([]int{100_000}, 5))
		reader := topic.reader(newRemote(t), 32*mib)
		var clients sync.WaitGroup
		defer clients.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for range 7 { // five of their responses fit
			clients.Go(func() {
				for ctx.Err() == nil {
					holdResponse(t, reader, 0, time.Second)
				}
			})
			time.Sleep(130 * time.Millisecond)
		}
		fetches := 0
		for began := time.Now(); time.Since(began) < 20*time.Second; fetches++ {
			polls := []storage.RemotePoll{{Partition: partitionID(1), MaxBytes: mib}}
			end, done := reader.Poll(ctx, polls), make(chan answer, 1)
			open := polls[0].ReadyBytes > 0
			reader.StartRead(ctx, partitionID(1), storage.RemoteReadRequest{
				MaxBytes: mib, AtLeastOne: true, UpTo: topic.end(1), Consumer: ctx,
				Claim: func(bytes int) bool { open = open && bytes > 0; return open },
			}, func(result storage.RemoteReadResult, err error) { done <- answer{result, err} })
			synctest.Wait()
			end()
			got := <-done
			must(t, got.err)
			got.result.Release()
			if got.result.Size() > 0 {
				return
			}
			time.Sleep(70 * time.Millisecond)
		}
		t.Errorf("%d reads in 20 s returned no records, although no response stays longer than 1 s", fetches)
	})
}
