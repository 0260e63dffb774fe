package records

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// recordOverhead is the approximate memory in bytes that a kgo.Record takes in addition to its content.
const recordOverhead = 200

// ErrBudgetSpent is a partition's error if a Budget has refused a batch. It comes with the records before that batch,
// and a later fetch gets the rest.
var ErrBudgetSpent = errors.New("the memory for decompressed records is in use")

// Budget limits the memory of the records that kgo decodes from fetch responses, which can be a thousand times that of
// the responses. It decompresses until Limit is reached, so it is exceeded by at most a batch. A Budget is safe for
// concurrent use.
type Budget struct {
	Limit int64
	Used  atomic.Int64

	decompressor kgo.Decompressor
	large        sync.Mutex // makes concurrent responses see each other's batches; a leaf lock
}

// NewBudget returns an unused Budget.
func NewBudget(limit int64) *Budget {
	return &Budget{Limit: limit, decompressor: kgo.DefaultDecompressor()}
}

// Decompress implements kgo.Decompressor.
func (b *Budget) Decompress(data []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	b.large.Lock()
	defer b.large.Unlock()
	if b.Used.Load() >= b.Limit {
		return nil, ErrBudgetSpent
	}
	data, err := b.decompressor.Decompress(data, codec)
	b.Used.Add(int64(len(data)))
	return data, err
}

// DecodedBytes estimates the memory of a batch's records.
func DecodedBytes(batch kgo.FetchBatchMetrics) int64 {
	return int64(batch.UncompressedBytes + batch.NumRecords*recordOverhead)
}

// Count adds what a decoded batch takes besides its decompressed bytes.
func (b *Budget) Count(batch kgo.FetchBatchMetrics) {
	b.Used.Add(int64(batch.CompressedBytes + batch.NumRecords*recordOverhead))
}

// Process is kgo.ProcessFetchPartition for as many batches as the budget allows, and at least one. It starts with an
// unused budget, so only one goroutine may call it. next is the offset at which to continue.
func (b *Budget) Process(options kgo.ProcessFetchPartitionOpts, answer *kmsg.FetchResponseTopicPartition) (
	fetched kgo.FetchPartition, next int64,
) {
	b.Used.Store(0)
	fetched, next = kgo.ProcessFetchPartition(options, answer, b, func(batch kgo.FetchBatchMetrics) {
		if batch.NumRecords > 0 { // not a batch below options.Offset
			b.Count(batch)
		}
	})
	if errors.Is(fetched.Err, ErrBudgetSpent) {
		fetched.Err = nil
	}
	return fetched, next
}
