package fetcher

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// truncationsAtOnce limits how many logs a worker truncates between two fetch requests. A truncation waits for several
// disk syncs, and there can be many: after the loss of a disk, every tiered log restarts at the end of its remote
// segments.
const truncationsAtOnce = 32

// truncation is a partition's fetch response that may require the follower to truncate its log.
type truncation struct {
	*followed
	response *kmsg.FetchResponseTopicPartition
	err      error
}

func truncates(response *kmsg.FetchResponseTopicPartition) bool {
	code := kafka.Errno(response.ErrorCode)
	return code == kafka.OffsetOutOfRange || code == kafka.OffsetMovedToTieredStorage ||
		response.DivergingEpoch.EndOffset >= 0
}

// truncate applies up to truncationsAtOnce truncations in parallel, and returns the partitions that can continue. The
// remaining partitions are fetched again, so that truncations do not stall normal replication.
func (w *worker) truncate(all []truncation) (served []*followed) {
	if len(all) == 0 {
		return nil
	}
	now := all[:min(len(all), truncationsAtOnce)]
	var running sync.WaitGroup
	for i := range now {
		t := &now[i]
		running.Go(func() { t.err = t.partition.TakeFetched(t.sent.Epoch, fetched(t.response)) })
	}
	running.Wait()
	for _, t := range now {
		if t.err != nil {
			w.backOff(t.followed, t.err, t.response.ErrorCode != 0)
			continue
		}
		t.lastBackoff = 0
		served = append(served, t.followed)
	}
	for _, t := range all[len(now):] {
		w.session.repeat(t.followed)
		delete(w.retried, t.followed) // the response was not applied, so keep any recorded failure
	}
	return served
}
