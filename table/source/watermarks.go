package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
)

// HighWatermarks returns, for each partition, an offset that is above every record that was committed before the call.
// It waits for a new leader whose high watermark may be behind its predecessor's (KIP-207). It returns nil for a linked
// or attached topic, whose source may have committed more.
func (b *Brokers) HighWatermarks(ctx context.Context) (offsets map[int32]int64, _ error) {
	// This request is never answered from the client's cache, which may lack a new partition.
	partitions, err := b.LeaderEpochs(ctx)
	if err != nil || b.linked || b.attached {
		return nil, err
	}
	err = retry.Do(ctx, b.acrossElection(), func() error {
		listed, err := kadm.NewClient(b.Client).ListEndOffsets(ctx, b.Topic)
		if err = errors.Join(err, listed.Error()); err != nil {
			return err
		}
		offsets = map[int32]int64{}
		listed.Each(func(end kadm.ListedOffset) { offsets[end.Partition] = end.Offset })
		for partition := range partitions {
			if offset, found := offsets[partition]; !found || offset < 0 {
				return fmt.Errorf("partition %d: %w", partition, records.ErrIncompleteResponse)
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the high watermarks: %w", err)
	}
	return offsets, nil
}
