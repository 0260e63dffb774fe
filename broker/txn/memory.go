package txn

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// sizeOf estimates the memory of a transactional id.
func sizeOf(id string, t Transaction) int64 {
	const entryBytes, partitionBytes = 320, 24
	size := entryBytes + len(id)
	for _, tp := range t.Partitions {
		size += partitionBytes + len(tp.Topic)
	}
	return int64(size)
}

// admit rejects a new transactional id or further partitions if transactions have used up their memory. Ending a
// transaction needs none.
func (r *registry) admit(id string, e *entry, next Transaction) error {
	err := r.options.Memory.Admit("", sizeOf(id, next)-e.account.Bytes(), e.ID != NoProducer.ID)
	if err == nil {
		return nil
	}
	if allowed, _ := r.fullLog.Allow(); allowed {
		r.options.Logger.Warn("rejected a request because transactions cannot grow", "err", err)
	}
	return fmt.Errorf("transactions cannot grow, because %w: %w", err, kafka.CoordinatorNotAvailable)
}
