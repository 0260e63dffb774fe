package tiering

import (
	"context"
	"math"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// checkTimeout limits the duration of CheckReadable, which blocks the partition's upload task.
const checkTimeout = 10 * time.Second

// CheckReadable implements replica.RemoteLog. It reads one byte of the remote segment directly from the bucket, because
// a cache hit would not show that the rest of the object is readable.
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
