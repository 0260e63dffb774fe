package bulk

import (
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/tiering/segment"
)

// Chunk holds the parsed contents of a split.
type Chunk struct {
	Split Split
	// Batches holds, in order, the batches that overlap [Split.From, Split.To) and pass the reader's filters. They
	// may contain records outside that range: see Wants.
	Batches []record.Batch
	// Filtered is the number of offsets in that range whose batches the reader's filters have left out.
	Filtered int64
	// Next is the offset at which the log continues after the split.
	Next int64
	// Decoded is the memory, in bytes, that the decoded value uses in addition to the chunk. Read's decode callback may
	// set it.
	Decoded int64

	data []byte // the split's raw bytes
	// head holds the bytes from the preceding checksum chunk boundary to the start of the split, and edge those from the
	// last such boundary to the end of the split. A split's edge is a copy of the next split's head; see readSplit.
	head, edge []byte
}

// Wants reports whether an offset is within the split's range.
func (c *Chunk) Wants(offset int64) bool { return offset >= c.Split.From && offset < c.Split.To }

// EachBatch calls visit for each batch, until it fails.
func (c *Chunk) EachBatch(visit func(record.Batch) error) error {
	for _, batch := range c.Batches {
		if err := visit(batch); err != nil {
			return err
		}
	}
	return nil
}

// parse divides the data of a split into batches, and returns a Chunk with the batches that overlap the split's offset
// range and pass the reader's filters.
func (r *Reader) parse(split Split, tail *segment.Tail, data []byte) (*Chunk, error) {
	chunk := &Chunk{Split: split, data: data}
	var aborted map[int64][]segment.AbortedTransaction
	if r.readCommitted {
		aborted = byProducer(tail.Aborted(split.From, split.To))
	}
	position, next := split.Position, int64(0)
	for len(data) > 0 {
		batch, rest, err := record.Next(data)
		if err == nil && (batch.BaseOffset() < next || batch.LastOffsetDelta() < 0 || batch.NextOffset() > tail.EndOffset) {
			err = fmt.Errorf("%s follows offset %d", batch.String(), next-1)
		}
		if err != nil {
			return nil, &segment.CorruptError{Position: position, Err: err}
		}
		switch {
		case batch.NextOffset() <= split.From || batch.BaseOffset() >= split.To:
		case r.includesBatch(batch, aborted):
			chunk.Batches = append(chunk.Batches, batch)
		default:
			chunk.Filtered += min(batch.NextOffset(), split.To) - max(batch.BaseOffset(), split.From)
		}
		position, next, data = position+int64(len(batch)), batch.NextOffset(), rest
	}
	chunk.Next = min(next, split.To)
	if split.last || split.Position+split.Size == tail.DataBytes {
		chunk.Next = split.To
	}
	return chunk, nil
}

// includesBatch reports whether a batch passes the reader's filters.
func (r *Reader) includesBatch(batch record.Batch, aborted map[int64][]segment.AbortedTransaction) bool {
	if batch.IsControl() {
		return r.controlBatches
	}
	if !batch.IsTransactional() {
		return true
	}
	for _, transaction := range aborted[batch.ProducerID()] {
		if transaction.FirstOffset <= batch.LastOffset() && batch.BaseOffset() <= transaction.LastOffset {
			return false
		}
	}
	return true
}

// byProducer groups aborted transactions by producer id. One producer's transactions never overlap.
func byProducer(all []segment.AbortedTransaction) map[int64][]segment.AbortedTransaction {
	aborted := map[int64][]segment.AbortedTransaction{}
	for _, transaction := range all {
		aborted[transaction.ProducerID] = append(aborted[transaction.ProducerID], transaction)
	}
	return aborted
}
