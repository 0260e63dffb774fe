//go:build integration

package fetch

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneConsumerOfLargeSegmentsIsNotLimitedByTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSteadyStore(t)
		s.add(15, 670, 100_000)
		reader := s.reader()
		began := time.Now()
		consume(t, reader, 1, 0, 8*670, nil) // the window grows
		rampUp, began := time.Since(began), time.Now()
		consume(t, reader, 1, 8*670, s.remote.next, nil)
		rate, usage := 7*67/time.Since(began).Seconds(), s.usage()
		t.Logf("%v for the first 536 MB, then %.0f MB/s, %+v", rampUp, rate, usage)
		if rampUp > 900*time.Millisecond || rate < 1300 || usage.Bytes > 15*67_100_000 {
			t.Error("too slow, or something was downloaded twice")
		}
	})
}

func TestAHundredConsumersStayWithinTheMemory(t *testing.T) {
	for name, shape := range map[string]struct {
		segments, batchBytes int
		batches              int64
	}{"large": {100, 100_000, 20}, "tiny": {6000, 100, 1}} {
		synctest.Test(t, func(t *testing.T) {
			s := newSteadyStore(t)
			s.add(shape.segments, shape.batches, shape.batchBytes)
			limit := int64(shape.batchBytes/100_000*56+8) * mib
			reader, each := s.reader(func(o *Options) { o.MemoryBytes = limit }), s.remote.next/100
			var consumers sync.WaitGroup
			for i := range int64(100) {
				consumers.Go(func() {
					consume(t, reader, i, i*each, (i+1)*each, func() {
						reader.chunks.mu.Lock()
						defer reader.chunks.mu.Unlock()
						if c := &reader.chunks; c.bytes() > limit || int64(c.idle.Len()+c.idleTails.Len()) > limit/1000 {
							t.Errorf("%s: %d bytes in %d chunks", name, c.bytes(), len(c.known))
						}
					})
				})
			}
			consumers.Wait()
			time.Sleep(time.Minute)
			reader.Drop(reader.Objects())
			if c := &reader.chunks; c.bytes() != 0 || c.active.Len() != 0 || len(c.flows) != 0 {
				t.Errorf("%s: left are %d bytes, %d streams, %d flows", name, c.bytes(), c.active.Len(), len(c.flows))
			}
		})
	}
}
