package segment

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/firnlog/firn/internal/epochs"
)

func TestThinTailLeadsToTheSameChunks(t *testing.T) {
	const batches, batchBytes, base = 20_000, 5000, 100
	full := &Tail{BaseOffset: base, IndexBaseOffset: base, LeaderEpochs: epochs.History{
		{Epoch: 1}, {Epoch: 2, StartOffset: 50}, {Epoch: 3, StartOffset: 500},
	}}
	full.ChunkBytes = DefaultChunkBytes
	random, newest := rand.New(rand.NewPCG(1, 2)), uint64(0)
	for i := uint64(1); i < batches; i++ {
		full.OffsetIndex = binary.BigEndian.AppendUint64(full.OffsetIndex, i<<32|i*batchBytes)
		if timestamp := i + random.Uint64N(5000); timestamp > newest { // out of order
			newest = timestamp
			full.TimeIndex = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(full.TimeIndex, newest), uint32(i))
		}
	}
	thin := full.Thin()
	for i := range int64(batches + 5000) {
		for _, find := range []func(*Tail, int64) int64{(*Tail).Position, (*Tail).PositionForTimestamp} {
			if got, exact := find(thin, i), find(full, i); got > exact || got/full.ChunkBytes != exact/full.ChunkBytes {
				t.Fatalf("%d leads to position %d, and with all entries to %d", i, got, exact)
			}
		}
		if got, want := thin.LeaderEpochs.At(base+i), full.LeaderEpochs.At(base+i); got != want {
			t.Fatalf("offset %d has epoch %d, want %d", base+i, got, want)
		}
	}
	if bytes := thin.MemoryBytes(); bytes > 2500 {
		t.Errorf("the indexes of 100 MB use %d bytes", bytes)
	}
}
