//go:build integration

package fetch

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// bufferedBytes returns the memory of all chunks that it has ever seen, whether or not they are still in a list.
func bufferedBytes(c *chunks, seen map[*chunk]bool) (bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.known {
		seen[k] = true
	}
	for k := range seen {
		if k.loaded {
			bytes += cap(k.buffer)
		}
	}
	return bytes
}

// The disk cache keeps what is downloaded again, so the second replay writes the chunks that waiting reads hold.
func TestRepeatedReplayBySlowClientsStaysWithinTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, memory = 24, 16 * mib
		topic, r := newWideTopic(), newRemote(t)
		for range partitions {
			topic.addPartition(t, []int{3_900_000})
		}
		r.delay = 30 * time.Millisecond
		reader := topic.reader(r, memory, r.cached(newDisk(), 256*mib))
		for replay := 1; replay <= 2; replay++ {
			var clients sync.WaitGroup
			seen, most := map[*chunk]bool{}, 0
			for p := range partitions {
				clients.Go(func() { holdResponse(t, reader, p, 3*time.Second) })
				for range 10 {
					time.Sleep(10 * time.Millisecond)
					synctest.Wait()
					most = max(most, bufferedBytes(&reader.chunks, seen))
				}
			}
			clients.Wait()
			t.Logf("replay %d: chunks use %d MiB", replay, most/mib)
			if most > 2*memory {
				t.Errorf("replay %d exceeds twice the limit of %d MiB", replay, memory/mib)
			}
			synctest.Wait()
			reader.Drop(reader.Objects())
		}
	})
}
