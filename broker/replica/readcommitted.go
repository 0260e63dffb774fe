package replica

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// ReadCommitted reads from a partition that this broker leads, as a read_committed consumer would, using the disk or
// the bucket. An offset of −1 means the log start offset. The records are copied to Data, so the result needs no
// Release. It fails while the high watermark may be below that of the previous leader.
func (p *Partition) ReadCommitted(ctx context.Context, offset int64, lastEpoch kafka.LeaderEpoch, maxBytes int) (
	FetchResult, error,
) {
	return p.readCopy(ctx, offset, lastEpoch, FetchParams{MaxBytes: maxBytes, Isolation: ReadCommitted})
}

// ReadBatch is like ReadCommitted, but for the one batch at an offset, which may be part of an open transaction.
func (p *Partition) ReadBatch(ctx context.Context, offset int64) (FetchResult, error) {
	return p.readCopy(ctx, offset, kafka.NoLeaderEpoch, FetchParams{MaxBytes: 1, Isolation: ReadUncommitted})
}

func (p *Partition) readCopy(ctx context.Context, offset int64, lastEpoch kafka.LeaderEpoch, params FetchParams) (
	FetchResult, error,
) {
	epoch := p.LeaderEpoch()
	if _, err := p.FindOffset(ctx, OffsetQuery{Timestamp: TimestampLatest, CurrentLeaderEpoch: epoch}); err != nil {
		return FetchResult{}, err
	}
	if offset < 0 {
		offset = p.log.VisibleStartOffset()
	}
	fetch := p.manager.Fetch(ctx, params, []FetchPartition{{
		Partition: p, Offset: offset, MaxBytes: params.MaxBytes, CurrentLeaderEpoch: epoch, LastFetchedEpoch: lastEpoch,
	}}, nil)
	if done := fetch.Done(); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
			fetch.Cancel()
			return FetchResult{}, ctx.Err()
		}
	}
	read := &fetch.Results()[0]
	defer read.Release()
	result := FetchResult{
		HighWatermark: read.HighWatermark, LastStableOffset: read.LastStableOffset, LogStartOffset: read.LogStartOffset,
		Diverging: read.Diverging, Aborted: read.Aborted, Data: make([]byte, read.Size()),
	}
	if copied := copy(result.Data, read.Data); copied < len(result.Data) {
		if _, err := read.Region.ReadAt(result.Data[copied:], 0); err != nil {
			return FetchResult{}, fmt.Errorf("read %s from %d: %w", p.topicPartition, offset, err)
		}
	}
	return result, read.Err
}
