package gc

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// dropping records the elapsed time of the first DropDeleted.
type dropping struct {
	*view
	droppedMs atomic.Int64
}

func (d *dropping) Propose(ctx context.Context, cmd command.Command) (any, error) {
	if drop, ok := cmd.(command.DropDeleted); ok {
		d.droppedMs.CompareAndSwap(0, drop.ElapsedMs)
	}
	return d.view.Propose(ctx, cmd)
}

// unlistable is a bucket whose listings fail. It counts them.
type unlistable struct {
	objectstore.Bucket
	listings atomic.Int64
}

func (b *unlistable) List(context.Context, string, string, func(objectstore.ObjectInfo) error) error {
	b.listings.Add(1)
	return objectstore.ErrDenied
}

// Brokers keep the logs of a topic whose last upload is pending until it is dropped.
func TestADeletedTopicIsDroppedOnTimeWhileTheBucketFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, bucket := &dropping{view: knows(1)}, &unlistable{Bucket: objectstore.NewMemory()}
		node.term.Store(1)
		node.begun = node.begun.Add(-grace)
		deleted := &image.DeletedTopic{
			Topic: &image.Topic{ID: kafka.TopicID{7}, Name: "gone"}, Uploads: make([]image.LastUpload, 1),
			ElapsedMs: node.ElapsedMs(), MaxWaitMs: (20 * time.Minute).Milliseconds(),
		}
		node.image = node.image.WithDeleted(deleted)
		c := node.collector(1, bucket)
		c.options.Metadata = node
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
		defer cancel()
		c.Run(ctx)
		late := time.Duration(node.droppedMs.Load()-deleted.DueMs()) * time.Millisecond
		if late < 0 || late > 30*time.Second {
			t.Errorf("the topic was dropped %v after its due time, want at most 30s", late)
		}
		// The backoff doubles from 1 s to 64 s, and then stays at two minutes.
		if listings := bucket.listings.Load(); listings != 21 {
			t.Errorf("the bucket was listed %d times, want 21", listings)
		}
	})
}
