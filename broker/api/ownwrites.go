package api

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/replica"
)

// ownWrites are records that were appended before a request came and that readers do not see yet. With acks=1 a
// producer is answered before its records are flushed, and it expects to find them. So the answer waits for the flush,
// which all requests that wait share.
type ownWrites struct {
	items  []replica.CommitItem
	commit *replica.Commit
}

// add lets the answer wait until a partition's readers see what lies below the offset.
func (w *ownWrites) add(p *replica.Partition, offset int64) {
	w.items = append(w.items, p.Await(offset))
}

// await begins the wait and returns what is closed when it is over; nil where there is nothing to wait for.
func (w *ownWrites) await(replicas *replica.Manager, timeout time.Duration) <-chan struct{} {
	if len(w.items) == 0 {
		return nil
	}
	w.commit = replicas.AwaitCommit(w.items, timeout)
	return w.commit.Done()
}

// unseen says, once the wait is over, that a partition's records could not be flushed in time. An answer without them
// would be wrong for good, while a client that is told so asks again.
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
