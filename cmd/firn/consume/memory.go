package consume

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

const (
	// pollBytes is the memory that the records of one poll should take. Fetch sizes follow the compression ratio to
	// reach it, because refused batches are downloaded again after a pause.
	pollBytes = 16 << 20
	// mostPollBytes is the point from which batches are refused, as when the ratio changes.
	mostPollBytes = 3 * pollBytes
	// partitionFetchBytes is the size of the first fetch, and the most that later ones take from one partition.
	partitionFetchBytes = 1 << 20
	// batchHeaderBytes is what a batch takes in a response besides its records.
	batchHeaderBytes = 61
)

// fetchMemory bounds the memory of a consumer, which decompresses each response as a whole when it arrives.
type fetchMemory struct {
	budget *records.Budget
	client *kgo.Client

	mu              sync.Mutex // guards the fields below; a leaf lock
	brokers         map[int32]bool
	stored, decoded int64 // the sizes of the recent batches
}

// limitMemory returns the options of the client that r polls.
func (r *Reading) limitMemory() []kgo.Opt {
	r.memory = &fetchMemory{budget: records.NewBudget(mostPollBytes), brokers: map[int32]bool{}}
	return []kgo.Opt{
		kgo.WithDecompressor(r.memory.budget), kgo.WithHooks(r.memory), kgo.FetchMaxBytes(partitionFetchBytes),
	}
}

// OnNewClient implements kgo.HookNewClient.
func (m *fetchMemory) OnNewClient(client *kgo.Client) { m.client = client }

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (m *fetchMemory) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	if batch.NumRecords == 0 { // skipped or refused
		return
	}
	m.budget.Count(batch)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.decoded > pollBytes {
		m.stored, m.decoded = m.stored/2, m.decoded/2
	}
	m.brokers[from.NodeID] = true
	m.stored += int64(batch.CompressedBytes + batchHeaderBytes)
	m.decoded += records.DecodedBytes(batch)
	bytes := int32(min(max(pollBytes*m.stored/m.decoded/int64(len(m.brokers)), 1), pollBytes))
	m.client.UpdateFetchMaxBytes(bytes, min(bytes, partitionFetchBytes))
}

// polled makes room for the next responses while a poll's records are printed. The share of a very large batch is
// returned only by printed. m may be nil.
func (m *fetchMemory) polled() (printed func()) {
	if m == nil {
		return func() {}
	}
	used := m.budget.Used.Load()
	m.budget.Used.Add(-min(used, mostPollBytes))
	return func() { m.budget.Used.Add(-max(used-mostPollBytes, 0)) }
}
