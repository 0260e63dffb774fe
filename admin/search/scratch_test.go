package search

import (
	"context"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/heavy"
)

// scratchLog returns batches in the memory of the request, as a broker does, and counts the allocations of that memory.
type scratchLog struct {
	Log
	fetches  int
	memories map[*byte]bool
}

func (l *scratchLog) Fetch(ctx context.Context, spans []Span, _ int, wait time.Duration) []Chunk {
	const maxBytes = 4 << 10
	chunks := l.Log.Fetch(ctx, spans, maxBytes, wait)
	memory := heavy.Memory(ctx, 1<<20)
	chunks[0].Batches = memory[:copy(memory, chunks[0].Batches)]
	l.fetches++
	l.memories[&memory[0]] = true
	return chunks
}

func TestASearchReusesTheMemoryOfItsFetches(t *testing.T) {
	const count = 2000
	stored := &memoryLog{}
	stored.fill(0, 0, count, "a value")
	log := &scratchLog{Log: stored, memories: map[*byte]bool{}}
	page, _, _ := takePage(t, &Search{Log: log}, stored.spans(), OldestFirst, count)
	// The first fetch of a partition runs beside those of the others, so it has memory of its own.
	if len(page) != count || log.fetches < 5 || len(log.memories) != 2 {
		t.Errorf("%d records in %d fetches with %d allocations, want 2", len(page), log.fetches, len(log.memories))
	}
}
