package api

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/replica"
)

// ownWrites makes a request wait for earlier appends that consumers cannot see yet. With acks=1, a producer gets its
// response before the flush, and expects to read its own records. All waiting requests share the flush.
type ownWrites struct {
	items  []replica.CommitItem
	commit *replica.Commit
}

// add makes the response wait until a partition's high watermark reaches offset.
func (w *ownWrites) add(p *replica.Partition, offset int64) {
	w.items = append(w.items, p.Await(offset))
}

// await starts the wait and returns a channel that is closed when it ends, or nil if there is nothing to wait for.
func (w *ownWrites) await(replicas *replica.Manager, timeout time.Duration) <-chan struct{} {
	if len(w.items) == 0 {
		return nil
	}
	w.commit = replicas.AwaitCommit(w.items, timeout)
	return w.commit.Done()
}

// unseen returns an error if the wait for p's earlier appends has failed, for example by timing out. Call it after the
// wait has ended. Failing is safer than responding without those records, because the client retries an error but
// trusts a result.
func (w *ownWrites) unseen(p *replica.Partition) error {
	for i := range w.items {
		if w.items[i].Partition != p {
			continue
		}
		if err := w.commit.Err(i); err != nil {
			return fmt.Errorf("earlier writes to %s are not flushed yet: %w", p.TopicPartition(), err)
		}
	}
	return nil
}
