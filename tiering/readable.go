package tiering

import (
	"context"
	"math"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// checkTimeout bounds CheckReadable, for which the partition's upload task waits.
const checkTimeout = 10 * time.Second

// CheckReadable implements replica.RemoteLog. It reads one byte from the bucket itself, because a cached chunk says
// nothing about the ones that follow it.
func (m *Manager) CheckReadable(ctx context.Context, tp kafka.TopicIDPartition, offset int64) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	tree, err := m.manifests.Get(ctx, tp)
	if err != nil {
		return err
	}
	for entry, err := range tree.Segments(ctx, offset, math.MaxInt64) {
		if err == nil {
			_, err = m.options.Bucket.Get(ctx, tree.Key(entry).String(), 0, make([]byte, 1))
		}
		return err
	}
	return nil
}
