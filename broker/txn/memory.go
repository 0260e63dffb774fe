package txn

import (
	"cmp"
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

// admit rejects a new transactional id or additional partitions if the memory limit for transactions is reached. Ending
// a transaction needs no extra memory.
func (r *registry) admit(cl *call, e *entry, next Transaction) error {
	e.user = cmp.Or(e.user, cl.user)
	established := e.ID != NoProducer.ID
	err := r.options.Memory.Admit(e.user, sizeOf(cl.id, next)-e.account.Bytes(), established)
	if err == nil {
		return nil
	}
	if allowed, _ := r.fullLog.Allow(); allowed {
		r.options.Logger.Warn("rejected a request because transactions cannot grow", "user", e.user, "err", err)
	}
	return fmt.Errorf("transactions cannot grow, because %w: %w", err, kafka.CoordinatorNotAvailable)
}

func (r *registry) charge(e *entry, bytes int64) {
	r.options.Memory.Set(&e.account, e.user, bytes)
}
