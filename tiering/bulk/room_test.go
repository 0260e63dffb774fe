package bulk

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// However much is made of a split, and however slowly it is taken, memory holds no more than was allowed.
func TestAReadKeepsToItsMemory(t *testing.T) {
	const limit, growth = 12 * mib, 5
	h := newHistory(t, 7, 1)
	for range 4 {
		h.addRandom(0, 6*mib, 60*kib)
	}
	synctest.Test(t, func(t *testing.T) {
		var held, most atomic.Int64
		bucket := &watched{Getter: h.bucket, spoil: func(_ string, _ int64, data []byte) { held.Add(int64(len(data))) }}
		reader := NewReader(Options{Bucket: bucket, Snapshot: h.snapshot, Concurrency: 4, SplitBytes: mib, MemoryBytes: limit})
		splits := 0
		err := Read(t.Context(), reader, h.snapshot.Ranges(), func(chunk *Chunk) (int64, error) {
			chunk.Decoded = growth * chunk.Split.Size
			held.Add(chunk.Decoded)
			return chunk.Decoded, nil
		}, func(d Delivered, size int64) error {
			synctest.Wait() // until nothing more is read ahead
			most.Store(max(most.Load(), held.Load()))
			held.Add(-size - d.Split.memoryBytes())
			splits++
			return nil
		})
		if err != nil || splits < 20 || most.Load() > limit || most.Load() < limit/2 {
			t.Errorf("%v; %d splits, %d MiB were held at a time", err, splits, most.Load()/mib)
		}
	})
}
